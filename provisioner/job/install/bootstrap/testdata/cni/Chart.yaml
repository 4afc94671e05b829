apiVersion: v2
name: cni
version: 0.1.0
