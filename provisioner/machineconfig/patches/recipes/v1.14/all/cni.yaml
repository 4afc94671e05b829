# Talos installs no CNI. Nodes become Ready once you have installed one.
apiVersion: v1alpha1
kind: KubeFlannelCNIConfig
$patch: delete
