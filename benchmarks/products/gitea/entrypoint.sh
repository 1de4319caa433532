#!/bin/sh -e
# Write the settings at the first start, and run Gitea as its own user.
if [ ! -f /data/gitea/conf/app.ini ]; then
    mkdir -p /data/gitea/conf /data/git
    cat >/data/gitea/conf/app.ini <<END
[repository]
ROOT = /data/git/repositories
[server]
APP_DATA_PATH = /data/gitea
[database]
DB_TYPE = sqlite3
PATH = /data/gitea/gitea.db
[session]
PROVIDER = file
[security]
INSTALL_LOCK = true
END
    chown -R git:git /data
fi
HOME=/data/git exec setpriv --reuid git --regid git --clear-groups gitea web
