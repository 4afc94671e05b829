apiVersion: v1alpha1
kind: KubeAuthenticationConfig
configuration:
  # Without this block, the API server accepts anonymous requests on every path.
  anonymous:
    enabled: true
    conditions:
      - path: /livez
      - path: /readyz
      - path: /healthz
  jwt:
    - issuer:
        url: https://login.example.com
        audiences: [kubernetes]
      claimMappings:
        username: {claim: email, prefix: "oidc:"}
        groups: {claim: groups, prefix: "oidc:"}
