# Install the wiki once. Jobs are left to the job runner, and recent changes show its work.
[ ! -f /etc/mediawiki/LocalSettings.php ] || exit 0
php maintenance/install.php --confpath /etc/mediawiki --server "$SITE" --scriptpath /mediawiki \
    --dbserver db --dbname wiki --dbuser wiki --dbpass only-for-this-test --pass correct-horse Handbook Tester
cat >>/etc/mediawiki/LocalSettings.php <<'PHP'
$wgJobRunRate = 0;
$wgRCWatchCategoryMembership = true;
$wgPingback = false;
PHP
