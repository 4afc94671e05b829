// Package ipmisim starts ipmi_sim of OpenIPMI, a BMC that others wrote, in front of a machine that a
// test gives. One process is one board. A test first calls
//
//	needs.Program(t, ipmisim.Name, ipmisim.Folder())
//
// ipmi_sim knows cipher suite 3 only. Of the boot flags, it keeps and shows the device alone.
package ipmisim

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Name is the name of the program.
const Name = "ipmi_sim"

// Folder is where `make deps` puts the program.
func Folder() string {
	cache, _ := os.UserCacheDir() // without one, the program is missing
	return filepath.Join(cache, "talos-provision", "openipmi", "usr", "bin")
}

// The boot devices, as ipmi_sim calls them.
const (
	None = "none"
	PXE  = "pxe"
	Disk = "default"
)

// Config describes a board.
type Config struct {
	// Address is where it listens by UDP. Empty means a free port of 127.0.0.1.
	Address            string
	Username, Password string
	// The serials, Maker and Model stand in its FRU. UUID is sent in the byte order of SMBIOS.
	Serial, BoardSerial, ChassisSerial, UUID, Maker, Model string
	// Console is the TCP address of the machine's serial port, to which the simulator connects. Empty
	// means that there is none.
	Console string
	// Events are records of its System Event Log, from the sensor type on, in 6 bytes (IPMI 2.0, table 32-1).
	Events [][]byte

	// The simulator waits for each of these functions, and calls one at a time. After an error, it
	// refuses the command.

	// Powered and SetPower are the machine's power. Both are needed.
	Powered  func() bool
	SetPower func(on bool) error
	// Reset restarts the machine, and ShutDown asks its operating system to stop. nil refuses them.
	Reset, ShutDown func() error
	// SetBoot takes a boot device, and Boot shows it. Both are needed.
	SetBoot func(device string) error
	Boot    func() string
}

// BMC is a running simulator.
type BMC struct {
	config          Config
	folder          string
	process         *exec.Cmd
	orders, answers *os.File
	running         sync.WaitGroup

	mu  sync.Mutex
	log strings.Builder
}

// Start starts a simulator, and returns when it answers. It runs until Close.
func Start(ctx context.Context, config Config) (_ *BMC, err error) {
	b := &BMC{config: config}
	defer func() {
		if err != nil {
			b.Close()
			err = fmt.Errorf("start %s at %s: %w\n%s", Name, b.config.Address, err, b.Log())
		}
	}()
	if b.config.Address, err = freeAddress(ctx, cmp.Or(config.Address, "127.0.0.1:0")); err != nil {
		return nil, err
	}
	if b.folder, err = os.MkdirTemp("", "ipmisim"); err != nil {
		return nil, err
	}
	if err := b.writeFiles(); err != nil {
		return nil, err
	}
	if b.orders, err = b.pipe("orders"); err != nil {
		return nil, err
	}
	if b.answers, err = b.pipe("answers"); err != nil {
		return nil, err
	}
	b.running.Go(b.serve)
	if err := b.run(ctx); err != nil {
		return nil, err
	}
	return b, b.await(ctx)
}

// URL returns the address for an inventory.
func (b *BMC) URL() string { return "ipmi://" + b.config.Address }

// Log returns what the simulator has printed, with the decrypted bytes of each message.
func (b *BMC) Log() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.log.String()
}

// output takes what the simulator prints, up to a limit.
type output struct{ *BMC }

func (o output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.log.Len() < 1<<20 {
		o.log.Write(p)
	}
	return len(p), nil
}

// Close ends the simulator. The machine stays as it is.
func (b *BMC) Close() {
	if b.process != nil {
		_ = syscall.Kill(-b.process.Process.Pid, syscall.SIGKILL) // with a script that waits for an answer
		_ = b.process.Wait()                                      // it was killed
		b.process = nil
	}
	_, _ = b.orders.Close(), b.answers.Close() // nothing is buffered
	b.running.Wait()
	_ = os.RemoveAll(b.folder) // it is a temporary folder
}

func freeAddress(ctx context.Context, address string) (string, error) {
	socket, err := new(net.ListenConfig).ListenPacket(ctx, "udp", address)
	if err != nil {
		return address, err
	}
	return socket.LocalAddr().String(), socket.Close()
}

// pipe makes a named pipe. It is opened for both directions, so that it outlasts each script.
func (b *BMC) pipe(name string) (*os.File, error) {
	path := filepath.Join(b.folder, name)
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

func (b *BMC) run(ctx context.Context) error {
	program, err := exec.LookPath(Name)
	if err != nil {
		program = filepath.Join(Folder(), Name)
	}
	process := exec.CommandContext(context.WithoutCancel(ctx), "stdbuf", "-oL", program, "-c", "lan.conf", "-f", "commands", "-s", ".")
	process.Dir, process.Stdout, process.Stderr = b.folder, output{b}, output{b}
	process.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if _, err := process.StdinPipe(); err != nil { // the simulator ends with its input, and so with this process
		return err
	}
	if err := process.Start(); err != nil {
		return err
	}
	b.process = process
	return nil
}

// await sends Get Channel Authentication Capabilities until it is answered.
func (b *BMC) await(ctx context.Context) error {
	const question = "\x06\x00\xff\x07\x00\x00\x00\x00\x00\x00\x00\x00\x00\x09\x20\x18\xc8\x81\x00\x38\x8e\x04\xb5"
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "udp", b.config.Address)
	if err != nil {
		return err
	}
	defer func() { _ = socket.Close() }()
	for ctx.Err() == nil {
		_, errWrite := socket.Write([]byte(question))
		errLimit := socket.SetReadDeadline(time.Now().Add(time.Second))
		if _, err = socket.Read(make([]byte, 64)); errors.Join(errWrite, errLimit, err) == nil {
			return nil
		}
		time.Sleep(10 * time.Millisecond)
	}
	return fmt.Errorf("it does not answer; run `make deps`: %w", err)
}

// serve answers the script of the simulator until Close.
func (b *BMC) serve() {
	for orders := bufio.NewScanner(b.orders); orders.Scan(); {
		answer, err := b.obey(orders.Text())
		if err != nil {
			answer = "refused"
		}
		if _, err := fmt.Fprintln(b.answers, answer); err != nil {
			return
		}
	}
}

// obey carries out an order of chassis_control (ipmi_lan(5)).
func (b *BMC) obey(order string) (answer string, err error) {
	c := b.config
	switch device, setsBoot := strings.CutPrefix(order, "set boot "); {
	case setsBoot:
		return "", c.SetBoot(device)
	case order == "get boot":
		return "boot:" + cmp.Or(c.Boot(), None), nil
	case order == "get power" && c.Powered():
		return "power:1", nil
	case order == "get power":
		return "power:0", nil
	case strings.HasPrefix(order, "set power "):
		return "", c.SetPower(order == "set power 1")
	case order == "set reset 1" && c.Reset != nil:
		return "", c.Reset()
	case order == "set shutdown 1" && c.ShutDown != nil:
		return "", c.ShutDown()
	}
	return "", errors.ErrUnsupported
}
