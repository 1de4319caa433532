wheels redis 'psycopg[binary]' urllib3 pika grpcio grpcio-tools async-timeout 'procrastinate>=3.10,<4'
debs rabbitmq-server
