package inventory

import (
	"fmt"
	"strings"
)

// format is the allowed form of a scalar. The check is used when a file is read, and the schema in
// editors. The schema may accept more than the check, because it cannot express everything, but it
// must never accept less.
type format struct {
	check  check
	schema schema
}

// For an editor, an unquoted scalar may be a number or a boolean. Here it is text.
var anyScalar = []string{"string", "number", "boolean"}

const (
	octet = `(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])`
	ipv4  = `(` + octet + `\.){3}` + octet
	ipv6  = `[0-9A-Fa-f.:]*:[0-9A-Fa-f.:]*`
	host  = `[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?\.?`
)

var (
	archFormat     = enumerated("amd64", "arm64")
	bootFormat     = enumerated("pxe", "uefi-http", "virtual-media")
	bootModeFormat = enumerated("uefi", "legacy")
	bondModeFormat = enumerated("802.3ad", "active-backup", "balance-rr", "balance-xor", "broadcast", "balance-tlb", "balance-alb")
	// localBootFormat lists the methods of the boot scripts.
	localBootFormat = enumerated("auto", "exit1", "exit0", "sanboot", "http404", "poweroff")

	ipFormat         = format{checkIP, pattern(`^(` + ipv4 + `|` + ipv6 + `)$`)}
	hostFormat       = format{checkHost, schema{Type: anyScalar, Pattern: `^(` + host + `|` + ipv6 + `)$`}}
	addressFormat    = format{checkAddress, pattern(`^(` + ipv4 + `(/([1-9]|[12][0-9]|3[0-2]))?|` + ipv6 + `(/[1-9][0-9]{0,2})?)$`)}
	cardFormat       = format{checkCard, schema{Type: anyScalar, Pattern: `^([^\s:/,]{1,15}|([0-9A-Fa-f]{2}[:-]){5}[0-9A-Fa-f]{2})$`}}
	diskFormat       = format{checkDisk, pattern(diskPattern.String())}
	pathFormat       = format{checkPath, schema{Type: anyScalar, Pattern: `^[^\s]([^\r\n]*[^\s])?$`}}
	clusterFormat    = format{checkCluster, schema{Type: anyScalar, Pattern: `^[^\s/\\]+$`}}
	schematicFormat  = format{checkSchematic, pattern(`^[0-9a-f]{64}$`)}
	envFormat        = format{checkPasswordEnv, schema{Type: anyScalar, Pattern: `^[A-Za-z_][A-Za-z0-9_]*$`}}
	versionFormat    = format{checkTalosVersion, pattern(versionsPattern())}
	kubernetesFormat = format{checkKubernetesVersion, pattern(kubernetesPattern.String())}
	bmcFormat        = format{checkBMCAddress, pattern(`^((([Hh][Tt][Tt][Pp][Ss]|[Ii][Pp][Mm][Ii])://)?[^\s/@?#]+|http://(localhost|127\.[0-9.]+|\[::1\])(:[0-9]+)?)(/redfish/v1(/Systems)?)?/?$`)}

	fingerprintFormat = format{checkFingerprint, schema{Type: anyScalar, Pattern: `^\s*([Ss][Hh][Aa]256(//|[/:=]))?(([0-9A-Fa-f]:?){64}|[A-Za-z0-9+/]{43}=*)\s*$`}}

	argsFormat = format{checkKernelArgs, schema{
		Type: anyScalar, Pattern: `^[ -~\t\r\n]*$`,
		Not: matching(`(^|\s)siderolink\.api=`, `(^|\s)(\|\||&&|;)(\s|$)`, `(^|\s)#`, `(^|\s)talos\.config=[^\s?]*\$\{`),
	}}

	netmaskFormat = format{checkNetmask, schema{AnyOf: []schema{
		{Type: "integer", Minimum: 1, Maximum: 128},
		pattern(`^([1-9]|[1-9][0-9]|1[01][0-9]|12[0-8])$`),
		{Enum: dottedMasks()},
		pattern(`^` + ipv6 + `$`),
	}}}
	mtuFormat  = format{checkMTU, schema{AnyOf: []schema{{Type: "integer", Minimum: minMTU, Maximum: maxMTU}, pattern(`^[1-9][0-9]{2,4}$`)}}}
	vlanFormat = format{checkVLAN, schema{AnyOf: []schema{
		{Type: "integer", Minimum: 1, Maximum: 4094},
		pattern(`^([1-9][0-9]{0,2}|[123][0-9]{3}|40[0-8][0-9]|409[0-4])$`),
	}}}

	// The check knows more placeholders than an editor needs.
	serialFormat = format{checkSerial, schema{Type: anyScalar, Not: matching(
		`^[ -/:-@\[-\x60{-~]*$`,
		`^\s*([Tt][Oo] [Bb][Ee] [Ff][Ii][Ll][Ll][Ee][Dd] [Bb][Yy] O\.?E\.?M|[Dd]efault string|[Ss]ystem [Ss]erial [Nn]umber|[Nn]ot ([Ss]pecified|[Aa]vailable|[Pp]resent))\.?\s*$`,
		`^(None|none|NONE|N/A|n/a|NA|Unknown|unknown|0123456789|1234567890|0+)$`,
	)}}
	uuidFormat = format{checkUUID, schema{
		Type: []string{"string", "number"}, Pattern: `^\s*([Uu][Rr][Nn]:[Uu][Uu][Ii][Dd]:)?\{?-*([0-9A-Fa-f]-*){32}\}?\s*$`,
		Not: matching(`^\s*([0-]+|[Ff-]+)\s*$`),
	}}
	nodeIDFormat = format{checkNodeID, pattern(nodeIDPattern.String())}
	macFormat    = format{checkMAC, schema{
		Type: []string{"string", "number"}, Pattern: `^\s*[:.-]*[0-9A-Fa-f][:.-]*[02468ACEace]([:.-]*[0-9A-Fa-f]){10}[:.-]*\s*$`,
		Not: matching(`^\s*[0:.-]+\s*$`),
	}}
)

func pattern(p string) schema { return schema{Type: "string", Pattern: p} }

// matching accepts text that matches one of the patterns. The type is needed, because a number
// matches every pattern.
func matching(patterns ...string) *schema {
	s := &schema{Type: "string"}
	for _, p := range patterns {
		s.AnyOf = append(s.AnyOf, schema{Pattern: p})
	}
	return s
}

func enumerated(values ...string) format {
	s := schema{}
	for _, v := range values {
		s.Enum = append(s.Enum, v)
	}
	return format{oneOf(values...), s}
}

func versionsPattern() string {
	allowed := listTalosMinors()
	minors := make([]string, 0, len(allowed))
	for _, minor := range allowed {
		minors = append(minors, fmt.Sprint(minor))
	}
	return `^v1\.(` + strings.Join(minors, "|") + `)\.(0|[1-9][0-9]*)(-[0-9A-Za-z.-]+)?$`
}

// dottedMasks are the IPv4 netmasks. The longest is last.
func dottedMasks() []any {
	const bits = 32
	masks := make([]any, 0, bits)
	for n := 1; n <= bits; n++ {
		mask := ^uint32(0) << (bits - n)
		masks = append(masks, fmt.Sprintf("%d.%d.%d.%d", mask>>24, mask>>16&0xff, mask>>8&0xff, mask&0xff))
	}
	return masks
}
