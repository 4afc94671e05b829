package talos

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// Service is a service of Talos, such as etcd or kubelet.
type Service struct {
	ID string
	// State is, for example, "Running", "Preparing", "Waiting" or "Failed".
	State string
	// Healthy is only valid with HealthKnown.
	Healthy, HealthKnown bool
	// Message is the crash from which the service has not recovered, or else its newest event.
	Message string
}

// Crash is a service that has failed or was restarted, and has not been healthy since.
type Crash struct {
	Service string
	// Message is in Talos' words. It usually has the exit code and the service's last error.
	Message string
}

func listServices(ctx context.Context, c *session) (services []Service, crashes []Crash, err error) {
	answer, err := c.ServiceList(ctx)
	if err != nil || len(answer.GetMessages()) == 0 {
		return nil, nil, err
	}
	// The time is read last. So a message is only shown if the redactor has the config that it may quote (I9).
	active := sync.OnceValues(func() (*redactor, time.Time) { return redactorFor(ctx, c, ""), readConfigHistory(ctx, c).applied })
	for _, s := range answer.GetMessages()[0].GetServices() { // there is one message for each node that was asked
		message, crashed := lastEvent(s)
		if crashed {
			redact, configured := active()
			if crashedBefore(s, configured) { // perhaps with a config that has been rolled back
				redact = unknownConfig(append(coreServices(), s.GetId())...)
			} else {
				message = explainCrash(message, func() string {
					const longestUsage = 600
					log, _ := readLog(ctx, c, s.GetId(), longestUsage) // the event will do
					return log
				})
			}
			message = redact.cleanKeepingImage(message)
			crashes = append(crashes, Crash{Service: s.GetId(), Message: message})
		}
		health := s.GetHealth()
		services = append(services, Service{
			ID: s.GetId(), State: s.GetState(), Message: message,
			Healthy: health.GetHealthy(), HealthKnown: health != nil && !health.GetUnknown(),
		})
	}
	return services, crashes, nil
}

// readServices reads etcd, the kubelet and all crashes. In the state Preparing, etcd looks for members
// to join. If there are none, it waits for its bootstrap.
func (r *Running) readServices(ctx context.Context, c *session) error {
	services, crashes, err := listServices(ctx, c)
	r.Crashes = crashes
	r.Stall.Pull = findFailedPull(ctx, c, r.Host, services)
	for _, s := range services {
		switch s.ID {
		case "etcd":
			r.Etcd = Etcd{Service: s, State: s.State, Message: s.Message, Waiting: s.State == "Preparing"}
		case "trustd":
			r.HasTrustd = true
		case string(Kubelet):
			r.KubeletUp = s.State == "Running" && s.HealthKnown && s.Healthy
		}
	}
	if err != nil {
		return err
	}
	return r.readEtcdMembership(ctx, c)
}

// coreServices are the names of services and their states that Talos quotes in events.
func coreServices() []string { return []string{"apid", "cri", "etcd", "kubelet", "up"} }

// crashedBefore reports whether the newest crash of a service is older than a time.
func crashedBefore(s *machine.ServiceInfo, t time.Time) bool {
	return !slices.ContainsFunc(s.GetEvents().GetEvents(), func(e *machine.ServiceEvent) bool { return isCrash(e) && !e.GetTs().AsTime().Before(t) })
}

func isCrash(e *machine.ServiceEvent) bool {
	return e.GetState() == "Failed" || strings.Contains(e.GetMsg(), "going to restart")
}

// lastEvent returns the crash from which a service has not recovered, or else its newest event.
func lastEvent(s *machine.ServiceInfo) (message string, crashed bool) {
	if crashes := crashesOf(s); len(crashes) > 0 {
		return crashes[0], true
	}
	if events := s.GetEvents().GetEvents(); len(events) > 0 {
		return events[len(events)-1].GetMsg(), false
	}
	return "", false
}

// crashesOf returns the crashes from which a service has not recovered, the newest first. A service
// that crashes again and again is Running for a moment in between (Talos'
// internal/app/machined/pkg/system/runner/restart).
func crashesOf(s *machine.ServiceInfo) (messages []string) {
	for _, e := range slices.Backward(s.GetEvents().GetEvents()) {
		if isCrash(e) {
			messages = append(messages, e.GetMsg())
		} else if e.GetState() != "Running" || e.GetMsg() == "Health check successful" {
			break
		}
	}
	return messages
}
