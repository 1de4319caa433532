# Debian replaces a version with each security update, so only the series is pinned.
debs 'redmine=5.0.*' redmine-pgsql puma ruby-sidekiq dbconfig-no-thanks
wheels aiosmtpd==1.4.6
