package kubernetes

import (
	"errors"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// pathProgram tries all paths at once, and prints those that fail. It is Perl, because the kubelet's slim image has no other
// program that opens a socket (Debian's perl-base is essential).
//
// A TLS server reads a whole record before it rejects it, so any response shows that the packet has arrived.
const pathProgram = `use IO::Socket::IP; use Socket qw(IPPROTO_TCP TCP_MAXSEG);
for (my $i = 0; my ($host, $port) = splice @ARGV, 0, 2; $i++) {
  next if fork;
  my $failure = "closed";
  $SIG{ALRM} = sub { print "$failure $i\n"; exit };
  alarm 4;
  ($host, $port) = @ENV{"KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT"} if $host eq "";
  my $socket = IO::Socket::IP->new(PeerHost => $host, PeerPort => $port) or $SIG{ALRM}->();
  $failure = "stalled";
  my $size = unpack "i", getsockopt $socket, IPPROTO_TCP, TCP_MAXSEG;
  $size = 16000 if $size > 16000;
  syswrite $socket, pack("H6 n/a", "160301", "\0" x ($size - 5));
  sysread $socket, my $response, 1;
  exit;
}
1 while wait > 0;`

// pathScript gets the program and its arguments.
const pathScript = `perl -e "$@" >>` + corev1.TerminationMessagePathDefault + ` || echo untested >>` + corev1.TerminationMessagePathDefault + "\n"

func listPathArguments(paths []workloads.ProbePath) []string {
	args := make([]string, 0, 2+2*len(paths))
	args = append(args, "sh", pathProgram)

	for _, p := range paths {
		args = append(args, p.Host, strconv.Itoa(p.Port))
	}

	return args
}

// readPaths returns nil unless the termination message of the pod lists a failure.
func readPaths(pod *corev1.Pod, paths []workloads.ProbePath) error {
	failures := workloads.ProbePathErrors{}

	for _, container := range pod.Status.ContainerStatuses {
		if end := container.State.Terminated; container.Name == lookupContainer && end != nil {
			for line := range strings.Lines(end.Message) {
				addFailure(failures, paths, strings.TrimSpace(line))
			}
		}
	}

	if len(failures) == 0 {
		return nil
	}

	return failures
}

func addFailure(failures workloads.ProbePathErrors, paths []workloads.ProbePath, line string) {
	kind, number, _ := strings.Cut(line, " ")
	i, err := strconv.Atoi(number)
	isPath := err == nil && i >= 0 && i < len(paths)

	switch {
	case kind == "closed" && isPath:
		failures[paths[i].Name] = workloads.ErrClosed
	case kind == "stalled" && isPath:
		failures[paths[i].Name] = workloads.ErrStalled
	case kind == "misnamed":
		failures[workloads.ProbeFullName] = workloads.ErrMisnamed
	case kind == "untested":
		for _, p := range paths {
			failures[p.Name] = errors.ErrUnsupported
		}
	}
}
