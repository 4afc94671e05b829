package talos

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	cosiapi "github.com/cosi-project/runtime/api/v1alpha1"
	"github.com/cosi-project/runtime/pkg/state"
	cosi "github.com/cosi-project/runtime/pkg/state/protobuf/client"
	clusterapi "github.com/siderolabs/talos/pkg/machinery/api/cluster"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/api/storage"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
)

// errConnectionEnded is the error of a session's calls after its connection has ended.
var errConnectionEnded = errors.New("the connection to the node closed")

// greetingTimeout is how long a node may take to begin HTTP/2. There is no second attempt, so a busy node must
// get all the time of the call, which is usually shorter.
const greetingTimeout = time.Minute

// session is a machinery client with one connection that is never replaced. An ordinary gRPC client
// would reconnect without notice, possibly to another machine with the same address. What is known
// about a node is only valid for the following calls while the connection lives (I5). This also
// prevents calls that wait on a connection after a kexec (siderolabs/talos#14242).
type session struct {
	*client.Client
	conn *grpc.ClientConn
	raw  net.Conn
}

// newSession uses gRPC over a connection after its handshake. It ignores the environment: no proxy
// (HTTPS_PROXY would be used), no service config from DNS, no node metadata, and no long back-off.
func newSession(conn net.Conn, tlsState tls.ConnectionState) (*session, error) {
	var taken atomic.Bool
	once := func(context.Context, string) (net.Conn, error) {
		if taken.Swap(true) {
			return nil, errConnectionEnded
		}
		return conn, nil
	}
	cc, err := grpc.NewClient("passthrough:///"+conn.RemoteAddr().String(),
		grpc.WithContextDialer(once),
		grpc.WithTransportCredentials(shaken{tlsState}),
		grpc.WithNoProxy(),
		grpc.WithDisableServiceConfig(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(constants.GRPCMaxMessageSize)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 200 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: greetingTimeout,
		}),
	)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	//nolint:staticcheck // A client on a connection of our own can only be built from these fields.
	return &session{
		Client: &client.Client{
			MachineClient: machine.NewMachineServiceClient(cc),
			ClusterClient: clusterapi.NewClusterServiceClient(cc),
			StorageClient: storage.NewStorageServiceClient(cc),
			// Both services exist since Talos 1.13.
			ImageClient:     machine.NewImageServiceClient(cc),
			LifecycleClient: machine.NewLifecycleServiceClient(cc),
			// Both exist since Talos 1.14.
			LVMClient: machine.NewLVMServiceClient(cc),
			MDClient:  machine.NewMDServiceClient(cc),
			COSI:      state.WrapCore(cosi.NewAdapter(cosiapi.NewStateClient(cc))),
		},
		conn: cc, raw: conn,
	}, nil
}

// Close ends the connection, even if no call was made yet.
func (s *session) Close() {
	_ = s.conn.Close()
	_ = s.raw.Close()
}

// shaken are the credentials of a connection after its handshake.
type shaken struct{ state tls.ConnectionState }

// ClientHandshake does nothing, because the handshake is done.
func (s shaken) ClientHandshake(_ context.Context, _ string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return conn, credentials.TLSInfo{
		State:          s.state,
		CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}

// ServerHandshake returns an error, because this is a client.
func (shaken) ServerHandshake(net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("client credentials cannot serve")
}

// Info returns TLS as the protocol.
func (shaken) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

// Clone copies the credentials.
func (s shaken) Clone() credentials.TransportCredentials { return s }

// OverrideServerName does nothing, because the connection exists already.
func (shaken) OverrideServerName(string) error { return nil }
