# dlock for development, after "make image". Copy the service and the volume into your own Compose file.
# Your services then use DLOCK_SERVER=dlock, redis://dlock:7479 or http://dlock:7480. See dlock-programming(7).
services:
  dlock:
    image: localhost/dlock-dev
    # Without 127.0.0.1, your whole network could change the locks.
    ports: ["127.0.0.1:7401:7401", "127.0.0.1:7479:7479", "127.0.0.1:7480:7480"]
    # The locks outlast "down". "down --volumes" removes them.
    volumes: ["dlock:/data"]
volumes:
  dlock:
