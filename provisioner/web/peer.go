package web

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/provisioner/api/transport"
)

// peer is what a connection itself says about its other end.
type peer struct {
	socket   bool // the connection uses the unix socket
	uid      int  // user of the process at the other end of the socket
	loopback bool // the connection uses TCP on loopback
}

type peerKey struct{} // of a context's peer

func peerOf(ctx context.Context) peer {
	p, _ := ctx.Value(peerKey{}).(peer)
	return p
}

// withPeer adds the other end of a connection to the context of its requests.
func (s *Server) withPeer(ctx context.Context, c net.Conn) context.Context {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	p := peer{loopback: s.loopback}
	if socket, ok := c.(*net.UnixConn); ok {
		uid, err := transport.PeerUID(socket)
		if err != nil {
			uid = -1 // nobody has it
		}
		p = peer{socket: true, uid: uid}
	}
	return context.WithValue(ctx, peerKey{}, p)
}

// socketUsers returns the names of the users who may use the socket: root and the daemon's own.
// A daemon of root also admits the owner of the socket's folder, whose state it works on.
func socketUsers(socket string) map[int]string {
	names := map[int]string{0: "", os.Getuid(): ""}
	var folder unix.Stat_t
	if os.Getuid() == 0 && unix.Stat(filepath.Dir(socket), &folder) == nil {
		names[int(folder.Uid)] = ""
	}
	for uid := range names {
		if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
			names[uid] = u.Username
		}
	}
	return names
}

// admits reports whether a user may use the socket.
func (s *Server) admits(uid int) bool {
	_, known := s.userNames[uid]
	return known
}

// userName returns a user's name, or the uid if it is unknown.
func (s *Server) userName(uid int) string {
	if name := s.userNames[uid]; name != "" {
		return name
	}
	return "uid " + strconv.Itoa(uid)
}
