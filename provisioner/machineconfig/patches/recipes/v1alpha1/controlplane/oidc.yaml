cluster:
  apiServer:
    extraArgs:
      oidc-issuer-url: https://login.example.com
      oidc-client-id: kubernetes
      oidc-username-claim: email
      oidc-username-prefix: "oidc:"
      oidc-groups-claim: groups
      oidc-groups-prefix: "oidc:"
