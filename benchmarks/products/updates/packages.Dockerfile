# Python with the packages of one release, which were installed outside the image.
ARG BASE
FROM $BASE
COPY packages /opt/packages
RUN sed -i '1s|^#!.*python.*|#!/usr/bin/python3|' /opt/packages/bin/* \
 && echo "import site; site.addsitedir('/opt/packages')" >/usr/local/lib/python3.11/dist-packages/packages.pth \
 && useradd --uid 1000 --create-home app
ENV PATH=/opt/packages/bin:$PATH PYTHONPATH=/opt/packages PYTHONUNBUFFERED=1
