wheels 'ihatemoney[database]==7.2.1' gunicorn
