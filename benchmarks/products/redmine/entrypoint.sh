#!/bin/sh -e
# Migrate the database at each start, and exit if it does not answer.
cat >/etc/redmine/default/database.yml <<END
production:
  {adapter: postgresql, host: $REDMINE_DB_POSTGRES, database: postgres, username: postgres, password: $REDMINE_DB_PASSWORD}
END
bundle exec rake db:migrate
exec bundle exec puma --bind tcp://0.0.0.0:3000
