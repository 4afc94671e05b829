package startcmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/inventorycmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/layout"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

const sopsFlag = "sops"

func addSopsFlag(flags *pflag.FlagSet) {
	flags.Bool(sopsFlag, false, "encrypt the secrets for git with sops, including existing ones; creates an age key and a rule if needed (default: new secrets follow .sops.yaml)")
}

// encryption says whether a command encrypts the secret that it writes.
type encryption struct {
	sops.Repository
	// on means that it does. chosen means that a person has asked for it.
	on, chosen bool
	// open means that neither a flag nor a rule decides.
	open bool
}

// newEncryption decides by the flag, or else by the rule for the plain file that the command would write.
func newEncryption(a *session.App, flags *pflag.FlagSet, dir, plain string) (*encryption, error) {
	e := &encryption{Repository: sops.Repository{Dir: dir, Tell: func(format string, args ...any) { session.Say(a.ErrOut, format, args...) }}}
	if !flags.Changed(sopsFlag) {
		e.on = sops.HasRule(plain)
		e.open = !e.on
		return e, nil
	}
	if e.chosen, _ = flags.GetBool(sopsFlag); e.chosen {
		e.on = true
		return e, sops.Installed()
	}
	return e, nil
}

// withSopsQuestion adds the offer to encrypt, if a person can accept it.
func withSopsQuestion[T any](a *session.App, e *encryption, questions []session.Question[T]) []session.Question[T] {
	if !e.open || !a.Terminal {
		return questions
	}
	if sops.Installed() != nil {
		session.Say(a.ErrOut, "Git will ignore the secrets. To commit them encrypted, install sops and pass --sops, now or later.\n")
		return questions
	}
	return append(slices.Clip(questions), session.Question[T]{
		Flag: sopsFlag, Ask: "Encrypt the secrets with sops and age, so that they can be committed? (yes or no)", Propose: func(*T) string { return "yes" },
		Set: func(_ *T, answer string) error {
			err := setYes(&e.chosen, answer)
			e.on = e.chosen
			return err
		},
	})
}

// encryptPassword replaces the password that init is going to write by a file of sops.
func (s *setup) encryptPassword(ctx context.Context, e *encryption) (err error) {
	plain, password := filepath.Join(e.Dir, passwordFile), s.password
	switch {
	case !e.on, !e.chosen && password == "": // a rule alone does not copy a secret of the host into git
		return nil
	case password != "":
	case s.PasswordFile != "":
		given := inventory.Secrets{ReadFile: func(file string) ([]byte, error) {
			data, err := input.Password.ReadBytes(file)
			s.encrypted = input.Encrypted(data) && session.IsRegular(file)
			return data, err
		}}
		if password, err = (inventory.BMC{PasswordFile: s.PasswordFile}).Password(ctx, given); err != nil {
			return errors.Unwrap(err)
		}
		s.plainCopy = s.PasswordFile
	case !s.attended:
		password = os.Getenv("BMC_PASSWORD")
	}
	if password == "" || s.encrypted {
		s.plainCopy = ""
		return e.EnsureRule(plain)
	}
	text, err := sops.Password(password)
	if err == nil {
		err = checkNew(sops.Name(plain))
	}
	if err == nil {
		text, err = e.Encrypt(ctx, plain, text)
	}
	s.PasswordFile, s.password, s.encrypted = sops.Name(plain), string(text), true
	return err
}

// convertFolder is init --sops in a folder that is set up already.
func convertFolder(ctx context.Context, a *session.App, e *encryption) error {
	s, err := a.Open()
	if err != nil {
		return err
	}
	if s.Tree, err = inventorycmd.GrowingInventory(s.App, s.Config); err != nil {
		return err
	}
	if err := convert(ctx, s, e, ""); errors.Is(err, machineconfig.ErrExists) {
		return session.ExitWith(session.ExitRefused, err.Error())
	} else if err != nil {
		return err
	}
	if err := e.EnsureRule(filepath.Join(e.Dir, passwordFile)); err != nil {
		return err
	}
	if whole := slices.IndexFunc(s.Tree.Nodes, func(n inventory.Node) bool { return n.MachineConfig != "" }); whole >= 0 {
		session.Say(a.ErrOut, "Full machine configs, such as that of %s, are left unchanged. To encrypt them, see %s\n",
			s.Tree.Nodes[whole].ID(), session.EncryptingURL())
	}
	return session.Tell(a.Out, "Next: commit the directory. New secrets are encrypted from now on.\n")
}

// convert encrypts the plain secrets of a cluster, or of all, and reads the inventory that names the new files.
func convert(ctx context.Context, s *session.Session, e *encryption, cluster string, unnamed ...string) (err error) {
	if err := e.Convert(ctx, s.Config.Inventory, s.Tree.Nodes, cluster, unnamed...); err != nil || !session.Exists(s.Config.Inventory) {
		return err
	}
	if s.Tree, _, err = session.ReadInventory(s.App, s.Config); err != nil {
		return err
	}
	session.CompareRecoveryCopies(ctx, s.App, s.Config.Inventory, s.Tree.Nodes) // they must not stay in plain text
	return nil
}

// clusterEncryption decides how cluster init writes a new bundle. With --sops, it converts the secrets that the cluster has.
func clusterEncryption(ctx context.Context, s *session.Session, name string, configs *layout.Configs, whole bool, given *pflag.FlagSet) (*encryption, error) {
	plain := filepath.Join(configs.Dir, machineconfig.SecretsFile)
	e, err := newEncryption(s.App, given, filepath.Dir(filepath.Clean(s.Config.Inventory)), plain)
	if err != nil {
		return nil, err
	}
	l, probe := layout.New(s.Tree, name, nil), *configs
	whole = whole || layout.OpenInputs(&probe, l, s.Config.Inventory) == nil
	switch {
	case whole && e.chosen:
		return nil, session.UsageError("--sops needs generated configs, and %s has full ones, which contain the keys: omit --sops, or give a new cluster --control-planes", name)
	case e.chosen && len(l.Nodes) > 0:
		return e, convert(ctx, s, e, name, plain)
	case whole || session.Exists(plain) || session.Exists(sops.Name(plain)) || len(l.Where((*layout.Node).GeneratesConfig)) > 0:
		e.open = false
	}
	return e, nil
}

// bundleEncrypter returns nil if a new bundle stays plain.
func (e *encryption) bundleEncrypter(ctx context.Context) layout.Encrypter {
	if !e.on {
		return nil
	}
	return func(plain string, text []byte) ([]byte, error) { return e.Encrypt(ctx, plain, text) }
}
