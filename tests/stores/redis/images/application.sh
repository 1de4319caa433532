# Part of .ci/store-image. Python with the clients that the small applications of the tests use.
build_image <<END
FROM python:3.11-slim-bookworm
RUN pip install --no-cache-dir --root-user-action=ignore pika==1.3.2 redis==5.2.1
END
