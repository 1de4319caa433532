CREATE DATABASE IF NOT EXISTS wiki;
GRANT ALL ON wiki.* TO wiki IDENTIFIED BY 'only-for-this-test';
