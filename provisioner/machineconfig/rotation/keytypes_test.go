package rotation_test

import (
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

func TestANewTalosCAHasTheKindOfKeyOfTheOldOne(t *testing.T) {
	t.Parallel()

	quickKey := secrets.WithECDSAServiceAccountKey()

	for name, old := range map[string]*secrets.Bundle{
		"Ed25519": must(secrets.NewBundle(secrets.NewClock(), config.TalosVersion1_13, quickKey)),
		"ECDSA":   must(secrets.NewBundle(secrets.NewClock(), config.TalosVersion1_15, quickKey)),
		"ML-DSA":  must(secrets.NewBundle(secrets.NewClock(), config.TalosVersion1_15, quickKey, secrets.WithPQC(secrets.PKITalos))),
	} {
		before := must(old.Certs.OS.GetCert())
		begun := must((&rotation.Bundle{Bundle: *old}).Begin([]string{rotation.TalosCA}, now))
		after := must(begun.Next(now).Next(now).Next(now).Certs.OS.GetCert())

		if after.Equal(before) || after.PublicKeyAlgorithm != before.PublicKeyAlgorithm {
			t.Errorf("%s: the CA is the same: %t, and its key is %s", name, after.Equal(before), after.PublicKeyAlgorithm)
		}
	}
}
