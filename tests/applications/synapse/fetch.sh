wheels matrix-synapse==1.163.2 psycopg2-binary
