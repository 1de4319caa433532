<?php
$wgSitename = 'Handbook';
$wgServer = WebRequest::detectServer();
$wgScriptPath = '';
$wgDBserver = 'database';
$wgDBname = 'wiki';
$wgDBuser = 'wiki';
$wgDBpassword = 'only-for-this-test';
$wgSecretKey = 'only-for-these-sessions';
$wgMainCacheType = CACHE_ACCEL;
$wgSessionCacheType = CACHE_DB;
wfLoadSkin('Vector');

$wgEnableUploads = true;
$wgFileExtensions[] = 'txt';

// Jobs are left to the job runner, and the recent changes show its work.
$wgJobRunRate = 0;
$wgRCWatchCategoryMembership = true;
