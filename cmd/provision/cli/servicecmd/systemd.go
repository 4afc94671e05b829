package servicecmd

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/provisioner/daemon"
)

// notifySystemd tells systemd that the daemon is ready as soon as it leads its site or waits to lead it.
// Until ctx ends, it then tells the watchdog that the daemon works. Without systemd, it does nothing.
func notifySystemd(ctx context.Context, d *daemon.Daemon, log *slog.Logger) error {
	if err := d.Settled(ctx); err != nil {
		return nil // the daemon ended before it was ready
	}
	notifyReady()
	defer func() { _, _ = systemd.SdNotify(false, systemd.SdNotifyStopping) }()
	interval, err := systemd.SdWatchdogEnabled(false)
	if err != nil || interval == 0 {
		if err != nil {
			log.Warn("the systemd watchdog is disabled, because its interval is invalid", "error", err)
		}
		<-ctx.Done()
		return nil
	}
	_ = wait.PollUntilContextCancel(ctx, interval/3, false, func(ctx context.Context) (bool, error) {
		// If the daemon hangs, systemd starts it again, and it continues where it stopped (I8).
		if d.Lives(ctx) {
			_, _ = systemd.SdNotify(false, systemd.SdNotifyWatchdog+"\nSTATUS="+d.Standing())
		}
		return false, nil
	})
	return nil
}

func notifyReady() { _, _ = systemd.SdNotify(false, systemd.SdNotifyReady) }

// notifyReloading tells systemd that the daemon reloads, and since when, as Type=notify-reload requires.
func notifyReloading() {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		return // systemd ignores the message without the time
	}
	since := time.Duration(now.Nano()).Microseconds()
	_, _ = systemd.SdNotify(false, fmt.Sprintf("%s\nMONOTONIC_USEC=%d", systemd.SdNotifyReloading, since))
}
