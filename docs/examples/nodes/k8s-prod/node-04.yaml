# This node is not marked for installation. A job never power cycles it, and it boots from
# disk.
serial: S123456X0000001
boardSerial: ZM123S000004
ip: 10.20.0.14
