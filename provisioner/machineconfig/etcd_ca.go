package machineconfig

// EtcdCAKey returns the private key of the etcd CA in PEM, or "" if the config has none. It is SECRET.
func (c Config) EtcdCAKey() (string, error) {
	s, err := c.effectiveSettings()
	if err != nil {
		return "", err
	}

	return s.textAt("EtcdCAConfig.issuingCA.key"), nil
}
