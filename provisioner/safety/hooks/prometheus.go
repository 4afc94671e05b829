package hooks

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/api"
	prometheus "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory/maintenance"
)

// prometheusCheck asks a Prometheus by its HTTP API.
type prometheusCheck maintenance.Prometheus

func (p prometheusCheck) run(ctx context.Context, _ *Set, _ []string) error {
	transport, err := p.transport()
	if err != nil {
		return err
	}
	defer transport.CloseIdleConnections()
	client, err := api.NewClient(api.Config{Address: string(p.URL), Client: &http.Client{
		Transport: transport,
		// A redirect could send the token to another server.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}})
	if err != nil {
		return err
	}
	check := p.checkQuery
	if p.Alert != "" {
		check = p.checkAlert
	}
	return check(ctx, prometheus.NewAPI(client))
}

func (p prometheusCheck) checkAlert(ctx context.Context, client prometheus.API) error {
	// The rules come first, so that the alerts are at least as new as the evaluation that the rules report.
	unusable := p.checkRule(ctx, client)
	active, err := client.Alerts(ctx)
	if err != nil {
		return p.queryError(err)
	}
	var firing []string
	for _, a := range active.Alerts {
		if a.State == prometheus.AlertStateFiring && string(a.Labels[model.AlertNameLabel]) == p.Alert {
			firing = append(firing, a.Labels.String())
		}
	}
	if len(firing) > 0 {
		return firingError("the alert "+p.Alert+" is firing", firing)
	}
	return unusable
}

// checkRule returns an error if the alert could not fire: its name is misspelt, its rule fails, or Prometheus has just
// started, for example after a drain.
func (p prometheusCheck) checkRule(ctx context.Context, client prometheus.API) error {
	rules, err := client.Rules(ctx, nil)
	if err != nil {
		return p.queryError(err)
	}
	found := false
	for _, group := range rules.Groups {
		for _, rule := range group.Rules {
			alerting, ok := rule.(prometheus.AlertingRule)
			switch {
			case !ok || alerting.Name != p.Alert:
			case alerting.Health == prometheus.RuleHealthBad:
				return fmt.Errorf("%s cannot evaluate the rule for the alert %s: %s: fix the rule", p.URL, p.Alert, maintenance.Shortened(alerting.LastError))
			case alerting.Health == prometheus.RuleHealthUnknown:
				return fmt.Errorf("%s has not evaluated the rule for the alert %s yet: wait for one interval of its group", p.URL, p.Alert)
			default:
				found = true
			}
		}
	}
	if !found {
		return fmt.Errorf("%s has no rule for the alert %s: fix its name", p.URL, p.Alert)
	}
	return nil
}

// checkQuery treats a query like the expression of an alerting rule: the check fails if there is any result.
func (p prometheusCheck) checkQuery(ctx context.Context, client prometheus.API) error {
	value, _, _, err := client.Query(ctx, p.Query, time.Time{})
	if err != nil {
		return p.queryError(err)
	}
	var found []string
	switch value := value.(type) {
	case model.Vector:
		for _, sample := range value {
			found = append(found, sample.Metric.String()+" is "+sample.Value.String())
		}
	case *model.Scalar:
		found = append(found, value.Value.String())
	default:
		return fmt.Errorf("the query %s returns a %s: write one that returns a vector, like the expression of an alert", p.Query, value.Type())
	}
	return firingError("the query "+p.Query+" returns a result", found)
}

// firingError names the first of the results. It returns nil if there is none.
func firingError(what string, found []string) error {
	switch len(found) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%s: %s", what, maintenance.Shortened(found[0]))
	}
	return fmt.Errorf("%s %d times, first: %s", what, len(found), maintenance.Shortened(found[0]))
}

// queryError adds the details that Prometheus returned.
func (p prometheusCheck) queryError(err error) error {
	detail := ""
	if answer := (*prometheus.Error)(nil); errors.As(err, &answer) && answer.Detail != "" {
		detail = ": " + maintenance.Shortened(strings.TrimSpace(answer.Detail))
	}
	return fmt.Errorf("query %s: %w%s", p.URL, err, detail)
}

// transport reads the files for each check, because tokens change.
func (p prometheusCheck) transport() (*tokenTransport, error) {
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}, ForceAttemptHTTP2: true}
	if p.CAFile != "" {
		var err error
		if t.TLSClientConfig.RootCAs, _, err = input.ReadCA(p.CAFile); err != nil {
			return nil, fmt.Errorf("read caFile: %w", err)
		}
	}
	token := os.Getenv(p.TokenEnv)
	if p.TokenFile != "" {
		var err error
		if token, err = input.ReadToken(p.TokenFile); err != nil {
			return nil, fmt.Errorf("read tokenFile: %w", err)
		}
	}
	if p.TokenEnv != "" && token == "" {
		return nil, fmt.Errorf("%s contains no token for %s", p.TokenEnv, p.URL)
	}
	return &tokenTransport{t, token}, nil
}

// tokenTransport sends a bearer token with each request.
type tokenTransport struct {
	*http.Transport
	token string
}

// RoundTrip implements http.RoundTripper.
func (a *tokenTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if a.token != "" {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+a.token)
	}
	return a.Transport.RoundTrip(r)
}
