package machineconfig

// EtcdCAKey returns the private key of the etcd CA in PEM, or "" if the config has none. It is SECRET.
func (c Config) EtcdCAKey() (string, error) {
	s, err := c.EffectiveSettings()
	if err != nil {
		return "", err
	}

	return s.TextAt("EtcdCAConfig.issuingCA.key"), nil
}
