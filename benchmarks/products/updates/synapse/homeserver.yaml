server_name: localhost
report_stats: false
pid_file: /data/homeserver.pid
media_store_path: /data/media_store
signing_key_path: /data/signing.key
macaroon_secret_key: only-for-these-tokens
trusted_key_servers: []
listeners:
  - {port: 8008, type: http, bind_addresses: [0.0.0.0], resources: [{names: [client, federation]}]}
database:
  name: psycopg2
  args: {host: db, user: synapse, password: only-for-this-test, dbname: synapse}

# One user sends all messages.
enable_registration: true
enable_registration_without_verification: true
rc_message: &unlimited {per_second: 1000, burst_count: 1000}
rc_media_create: *unlimited
rc_login: {address: *unlimited, account: *unlimited}
