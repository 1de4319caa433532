production: {adapter: postgresql, host: db, database: postgres, username: postgres, encoding: utf8}
