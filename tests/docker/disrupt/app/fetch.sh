wheels redis 'psycopg[binary]' urllib3 pika grpcio grpcio-tools async-timeout
debs rabbitmq-server
