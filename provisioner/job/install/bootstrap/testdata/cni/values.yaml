config: {mode: vxlan, debug: "true"}
