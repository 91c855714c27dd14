# An image that contains only the binary from `make dist`:
#   docker build --file Containerfile --tag wavetank dist/wavetank
#   docker run --rm --volume "$PWD:/work" wavetank run my.yaml --out runs/my
FROM scratch
COPY wavetank /wavetank
WORKDIR /work
ENTRYPOINT ["/wavetank"]
