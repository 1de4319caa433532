ARG BASE
FROM $BASE
COPY jupyterhub.json /etc/jupyterhub/
RUN install -d -o app /srv/jupyterhub
USER app
WORKDIR /srv/jupyterhub
EXPOSE 8000
CMD ["jupyterhub", "--config=/etc/jupyterhub/jupyterhub.json", "--upgrade-db"]
