package inventory

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/commandline"
)

// argRules check one kernel argument each.
var argRules = []func(arg string) *problem{argForOmni, argForWipe, argConfig, argIsBootable}

func checkKernelArgs(v string) *problem {
	if i := strings.IndexFunc(v, func(r rune) bool { return (r < ' ' || r > '~') && !strings.ContainsRune("\t\r\n", r) }); i >= 0 {
		r := []rune(v[i:])[0]
		if r < ' ' || r == '\x7f' {
			return wrong(RuleUnbootable, "remove it", "contains a control character")
		}
		return wrong(RuleUnbootable, "write it in ASCII", "contains %q, which does not reach the kernel", string(r))
	}
	for arg := range strings.FieldsSeq(v) {
		for _, rule := range argRules {
			if p := rule(arg); p != nil {
				return p
			}
		}
	}
	return nil
}

func argForOmni(arg string) *problem {
	if !strings.HasPrefix(arg, "siderolink.api=") {
		return nil
	}
	return wrong(RuleOmni, "remove it: a node that joins Omni never exposes the maintenance API that confirms it",
		"contains siderolink.api=")
}

func argForWipe(arg string) *problem {
	if !commandline.IsWipe(arg) {
		return nil
	}
	return wrong(RuleWipe, "remove it, and use --reinstall to wipe a node",
		"contains %s", commandline.DescribeFatal([]string{arg}))
}

// argIsBootable refuses arguments that an iPXE script cannot contain.
func argIsBootable(arg string) *problem {
	_, err := commandline.Word(arg)
	if unfit := new(commandline.Unfit); errors.As(err, &unfit) {
		return wrong(RuleUnbootable, unfit.Fix, "contains %q, %s", unfit.Arg, unfit.Why)
	}
	return nil
}

// configVariables are the variables that Talos replaces in the query of talos.config=, in any case
// (platform/metal/url in Talos).
var configVariables = []string{"uuid", "serial", "mac", "hostname", "code"}

var variablePattern = regexp.MustCompile(`\$\{([^}]*)\}`)

// argConfig checks talos.config=. Talos accepts metal-iso or an HTTP URL. It replaces variables
// only in the values of the query, and not in the path (talos#10225). The message does not repeat
// the value, because it may contain a secret (I9).
func argConfig(arg string) *problem {
	value, is := strings.CutPrefix(arg, "talos.config=")
	if !is || value == "metal-iso" {
		return nil
	}
	before, query, _ := strings.Cut(value, "?")
	if strings.Contains(before, "${") {
		return wrong(RuleTalosConfig, "put it into the query, like http://10.0.0.1/config?uuid=${uuid}",
			"has a variable in the path of talos.config=, where Talos does not replace it")
	}
	for _, m := range variablePattern.FindAllStringSubmatch(query, -1) {
		if !slices.Contains(configVariables, strings.ToLower(m[1])) {
			return wrong(RuleTalosConfig, "Talos supports ${"+strings.Join(configVariables, "}, ${")+"}",
				"has the variable %q in talos.config=, which Talos does not support", "${"+m[1]+"}")
		}
	}
	u, err := url.Parse(before)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return wrong(RuleTalosConfig, "write talos.config=https://HOST/PATH or talos.config=metal-iso",
			"has a talos.config= that is neither an HTTP URL nor metal-iso")
	case u.User != nil:
		p := wrong(RuleClearPassword, "remove it and change the password: kernel arguments are visible to everyone on the provisioning network",
			"has credentials in talos.config=")
		p.secret = true
		return p
	}
	return nil
}

// schematicArgsFit checks the arguments that the schematic adds to the boot script, and to the image that an upgrade installs.
func schematicArgsFit(n Node) Findings {
	if fatal := commandline.DescribeFatal([]string{n.imageArgs()}); fatal != "" {
		return n.report(RuleWipe, schematicPath, "remove it", "extraKernelArgs contains %s", fatal)
	}
	if p := checkKernelArgs(strings.Join(n.schematicArgs(), " ")); p != nil && n.Install {
		return n.report(p.rule, schematicPath, p.hint, "extraKernelArgs %s", p.message)
	}
	return nil
}

// bootLoaderArgs is the length of what the boot loader adds, including the NUL at the end.
const bootLoaderArgs = len(" "+commandline.Initrd) + 1

// commandLineFits checks the length of the whole command line.
func commandLineFits(n Node) Findings {
	if len(n.KernelArgs) < commandline.Max/2 && n.Schematic == nil {
		return nil // the network arguments are much shorter than the rest
	}
	if _, err := n.Network(); err != nil {
		return nil // another rule reports it
	}
	line, err := n.BootedFrom("02:00:00:00:00:01").KernelCommandLine() // every MAC takes the same room
	if err == nil && len(line)+bootLoaderArgs > commandline.Max {
		err = fmt.Errorf("kernel command line of %s has %d bytes, which with the boot loader's %d exceeds the kernel limit of %d: shorten kernelArgs",
			n.Name, len(line), bootLoaderArgs, commandline.Max)
	}
	if err != nil {
		return n.report(RuleCommandLine, "kernelArgs", "", "%v", err)
	}
	return nil
}
