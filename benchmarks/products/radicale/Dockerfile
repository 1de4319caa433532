FROM straybit-application-radicale
RUN useradd --system --uid 1000 radicale && install -d -o radicale /var/lib/radicale
USER radicale
VOLUME /var/lib/radicale
EXPOSE 5232
ENTRYPOINT ["radicale"]
CMD ["--hosts", "0.0.0.0:5232"]
