<?php
// Install the blog once, with the paths of the REST API, and without sending mail.
define('WP_INSTALLING', true);
$_SERVER['HTTP_HOST'] = '127.0.0.1';
function wp_new_blog_notification() {}
require '/usr/share/wordpress/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';

if (!is_blog_installed()) {
    wp_install('Travels', 'tester', 'tester@example.com', false, '', 'correct-horse');
    $wp_rewrite->set_permalink_structure('/%postname%/');
    delete_option('rewrite_rules');
}
