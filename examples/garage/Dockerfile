FROM python:3.12.7-slim
COPY admin.py /
USER nobody
CMD ["python3", "-u", "/admin.py"]
