services:
  alertmanager:
    image: example/alertmanager
    command: ["--config.file=/etc/am.yml", "--cluster.peer=other:9094",
              "--cluster.pushpull-interval=20s", "--log.level=debug"]
