apiVersion: v2
name: cni
description: Configures the bridge plugin that the lab's nodes have, as the chart of a real CNI does.
version: 0.1.0
