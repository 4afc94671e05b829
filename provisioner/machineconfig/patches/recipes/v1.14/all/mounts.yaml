apiVersion: v1alpha1
kind: UserVolumeConfig
name: longhorn
volumeType: directory
