CREATE DATABASE IF NOT EXISTS blog;
GRANT ALL ON blog.* TO blog IDENTIFIED BY 'only-for-this-test';
