wheels pretix==2026.8.0 gunicorn
