# Source: https://github.com/siderolabs/talos/issues/14348
# Effect: The API servers reject the service account tokens that running pods hold, because those name the former issuer.
apiVersion: v1alpha1
kind: KubeServiceAccountConfig
issuer:
  issuerURL: https://10.40.0.11:6443
