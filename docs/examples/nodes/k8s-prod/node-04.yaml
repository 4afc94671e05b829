# This node is not marked for installation. Its power is never switched, and it boots from its own
# disk.
serial: S123456X0000001
boardSerial: ZM123S000004
ip: 10.20.0.14
