# Every node has a bridge CNI already. Without a manifest, nobody would wait for Ready.
apiVersion: v1alpha1
kind: KubeFlannelCNIConfig
$patch: delete
---
apiVersion: v1alpha1
kind: KubeExternalManifestConfig
name: lab-cni
url: http://10.40.0.1:5000/cni.yaml
