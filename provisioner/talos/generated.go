package talos

import (
	"sync"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// generatedValues are those that Talos' generator writes into a config, in v1alpha1 and in documents. They are public, because
// the secrets among them are new, and belong to no cluster.
var generatedValues = sync.OnceValue(func() map[string]bool {
	values := map[string]bool{}
	for _, contract := range []*config.VersionContract{config.TalosVersion1_13, config.TalosVersionCurrent} {
		sample, _ := generateSample(contract) // without it, more is hidden
		for _, v := range scalarsOf(sample) {
			values[v.text] = true
		}
	}
	return values
})

func generateSample(contract *config.VersionContract) ([]byte, error) {
	bundle, err := secrets.NewBundle(secrets.NewClock(), contract, secrets.WithECDSAServiceAccountKey())
	if err != nil {
		return nil, err
	}
	input, err := generate.NewInput("talos-default", "https://localhost:6443", constants.DefaultKubernetesVersion,
		generate.WithSecretsBundle(bundle), generate.WithVersionContract(contract))
	if err != nil {
		return nil, err
	}
	provider, err := input.Config(machine.TypeControlPlane)
	if err != nil {
		return nil, err
	}
	return provider.EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
}
