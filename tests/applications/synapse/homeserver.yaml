server_name: localhost
report_stats: false
listeners:
  - {port: 8008, type: http, bind_addresses: [0.0.0.0], resources: [{names: [client]}]}
database:
  name: psycopg2
  args: {host: db, user: postgres, dbname: synapse}
signing_key_path: /home/synapse/signing.key
macaroon_secret_key: only-for-this-test

# No federation.
federation_domain_whitelist: []
trusted_key_servers: []

# Each run of the test registers a user.
enable_registration: true
enable_registration_without_verification: true
bcrypt_rounds: 4
rc_registration: &unlimited {per_second: 1000, burst_count: 1000}
rc_login: {address: *unlimited, account: *unlimited}
