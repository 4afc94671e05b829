# The daemon does not use the API of the cluster that it runs in.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: provision
automountServiceAccountToken: false
