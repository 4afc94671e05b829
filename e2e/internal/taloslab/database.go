package taloslab

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/talos-provision/provision/e2e/internal/lab"
)

// DatabaseInstances is the size of the database.
const DatabaseInstances = 3

const (
	databaseNamespace = "database"
	databaseTable     = "ledger"
	postgresImage     = "ghcr.io/cloudnative-pg/postgresql:" + postgresVersion
)

var (
	//go:embed database.yaml
	databaseManifest string
	//go:embed writer.yaml
	writerManifest string
)

// Database is PostgreSQL under CloudNativePG, with clients that commit rows all the time.
type Database struct {
	cluster *Cluster
	api     *rest.RESTClient
}

// writeOperator follows the Dockerfile of CloudNativePG.
func (l *Lab) writeOperator(layer *layerWriter) error {
	const program = "operator/manager_amd64"
	return errors.Join(
		layer.copyFile(program, filepath.Join(l.programs, "cloudnative-pg", "manager")),
		layer.addLink("manager", program),
	)
}

// writePostgres adds the lab's client, which calls psql.
func (l *Lab) writePostgres(layer *layerWriter) error {
	return errors.Join(
		layer.AddFS(os.DirFS(filepath.Join(l.programs, "postgresql"))),
		layer.copyFile("usr/local/bin/app", filepath.Join(l.Files, "app")),
	)
}

// StartDatabase puts an instance on a local volume of each of the last three nodes, be it a control plane. Two on one
// node would be away together, whatever a rollout does. It needs RunWithDatabase.
func (c *Cluster) StartDatabase() *Database {
	c.lab.t.Helper()
	d := &Database{cluster: c, api: c.lab.Kubernetes(c.Kubeconfig)}
	c.installOperator()

	for _, n := range c.Nodes[len(c.Nodes)-DatabaseInstances:] {
		c.AddLocalVolume(n, "pg-"+n.Name)
	}

	values := struct {
		Image, Table, Folder string
		Instances            int
		Clients              []*Node
	}{postgresImage, databaseTable, trafficFolder, DatabaseInstances, c.clients()}
	c.writeManifest("database.yaml", databaseManifest, values)
	c.writeManifest("writer.yaml", writerManifest, values)

	// The operator's webhook may not be reachable yet.
	c.retry("kubectl --kubeconfig kubeconfig -n " + databaseNamespace + " apply -f database.yaml")
	d.awaitInstances()

	// A pod's environment only has the Services that exist at its start.
	d.kubectl("apply -f writer.yaml")
	d.AwaitReady()

	return d
}

func (c *Cluster) installOperator() {
	c.lab.t.Helper()
	manifest, err := os.ReadFile(filepath.Join(c.lab.programs, "cloudnative-pg", "manifest.yaml"))
	c.lab.check(err)
	c.lab.WriteFile(c.Name+"/cloudnative-pg.yaml", string(manifest))

	c.Kubectl("apply --server-side -f cloudnative-pg.yaml")
	c.Kubectl("-n cnpg-system rollout status deployment/cnpg-controller-manager")
}

func (d *Database) kubectl(args string) string {
	d.cluster.lab.t.Helper()
	return d.cluster.Kubectl("-n " + databaseNamespace + " " + args)
}

// AwaitReady waits until all instances are Ready, and each client has committed a row since then.
func (d *Database) AwaitReady() {
	l := d.cluster.lab
	l.t.Helper()
	d.awaitInstances()

	for _, n := range d.cluster.clients() {
		old := len(n.readLog(commitLog))
		l.Await(StartTimeout, func(context.Context) error {
			if !strings.Contains(n.readLog(commitLog)[old:], " ok\n") {
				return fmt.Errorf("the client on %s commits no row", n.Name)
			}
			return nil
		})
	}
}

func (d *Database) awaitInstances() {
	l := d.cluster.lab
	l.t.Helper()
	l.Await(StartTimeout, func(ctx context.Context) error {
		ready, err := d.ReadyInstances(ctx)
		if err == nil && len(ready) != DatabaseInstances {
			return fmt.Errorf("the Ready instances of the database are %q, want %d", ready, DatabaseInstances)
		}
		return err
	})
}

// ReadyInstances names the pods of the database that are Ready, and not terminating.
func (d *Database) ReadyInstances(ctx context.Context) ([]string, error) {
	var pods corev1.PodList
	request := d.api.Get().Namespace(databaseNamespace).Resource("pods").Param("labelSelector", "cnpg.io/podRole=instance")
	if err := request.Do(ctx).Into(&pods); err != nil {
		return nil, err
	}

	var names []string
	for _, pod := range pods.Items {
		if PodReady(pod) && pod.DeletionTimestamp == nil {
			names = append(names, pod.Name)
		}
	}

	return names, nil
}

// Promotions returns how often another instance has become the primary. Each time, PostgreSQL begins a timeline.
func (d *Database) Promotions() int {
	l := d.cluster.lab
	l.t.Helper()
	timeline, err := strconv.Atoi(d.kubectl("get clusters.postgresql.cnpg.io pg -o 'jsonpath={.status.timelineID}'"))
	l.check(err)

	return timeline - 1
}

// Failovers returns the operator's events about a primary that was lost, instead of handing over.
func (d *Database) Failovers() string {
	d.cluster.lab.t.Helper()
	return d.kubectl("get events --field-selector reason=FailingOver -o 'jsonpath={.items[*].message}'")
}

// AwaitRows ends the test unless each instance has all of these rows. A replica may lag.
func (d *Database) AwaitRows(ids []int64) {
	l := d.cluster.lab
	l.t.Helper()
	for number := 1; number <= DatabaseInstances; number++ {
		instance := fmt.Sprint("pg-", number)
		l.Await(time.Minute, func(context.Context) error {
			if lost := d.findMissing(instance, ids); len(lost) > 0 {
				return fmt.Errorf("%s lacks %d of %d committed rows, the first from %s", instance, len(lost), len(ids), time.Unix(0, lost[0]))
			}
			return nil
		})
	}
}

func (d *Database) findMissing(instance string, ids []int64) (missing []int64) {
	c := d.cluster
	c.lab.t.Helper()
	d.kubectl(fmt.Sprintf("exec %s -c postgres -- psql -At app -c 'SELECT id FROM %s' >rows", instance, databaseTable))
	rows, err := os.ReadFile(filepath.Join(lab.Folder, c.Name, "rows"))
	c.lab.check(err)

	stored := map[string]bool{}
	for id := range strings.FieldsSeq(string(rows)) {
		stored[id] = true
	}

	for _, id := range ids {
		if !stored[strconv.FormatInt(id, 10)] {
			missing = append(missing, id)
		}
	}

	return missing
}
