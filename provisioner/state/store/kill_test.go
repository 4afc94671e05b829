package store_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// writeUntilKilled records nodes, eight at once, and prints which ones are written.
func writeUntilKilled() {
	s, err := store.Connect(context.Background(), os.Getenv("STATE"), store.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	for worker := range 8 {
		go func() {
			for i := 0; ; i++ {
				n := store.Node{Cluster: fmt.Sprint("w", worker), Name: strconv.Itoa(i), State: "Armed"}
				if err := s.Record(n, store.Event{Cluster: n.Cluster, Node: n.Name}); err != nil {
					fmt.Println(err)
					return
				}
				fmt.Println("written " + n.Cluster + "/" + n.Name)
			}
		}()
	}
	select {}
}

// I8: everything that was reported as written must exist after a kill -9, including its event.
func TestI8AKilledWriterLosesNothingItWasToldIsWritten(t *testing.T) {
	overBoth(t, func(t *testing.T, location string) {
		const kills, atLeast = 3, 60
		told := map[string]bool{}
		for range kills {
			child := exec.CommandContext(t.Context(), os.Args[0])
			child.Env = append(os.Environ(), asChild+"=writer", "STATE="+location)
			child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			out, err := child.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := child.Start(); err != nil {
				t.Fatal(err)
			}
			count, killed := 0, false
			for lines := bufio.NewScanner(out); lines.Scan(); {
				name, written := strings.CutPrefix(lines.Text(), "written ")
				if !written {
					t.Fatal(lines.Text())
				}
				told[name] = true
				if count++; count > atLeast && !killed { // the output from before the kill is read to the end
					killed = true
					if err := child.Process.Kill(); err != nil {
						t.Fatal(err)
					}
				}
			}
			_ = child.Wait() // it was killed
		}
		s := connect(t, location, store.Options{})
		nodes, err := s.Nodes("")
		if err != nil {
			t.Fatal(err)
		}
		there, events := map[string]bool{}, map[string]bool{}
		for _, n := range nodes {
			there[n.Cluster+"/"+n.Name] = true
		}
		if err := s.EventsAfter(0, func(_ uint64, e store.Event) bool { events[e.Cluster+"/"+e.Node] = true; return true }); err != nil {
			t.Fatal(err)
		}
		for name := range told {
			if !there[name] || !events[name] {
				t.Errorf("%s was told as written; record %v, event %v", name, there[name], events[name])
			}
		}
		for name := range there {
			if !events[name] {
				t.Errorf("%s has no event", name)
			}
		}
		if report, err := s.Check(); err != nil || len(report.Problems) > 0 {
			t.Errorf("problems %v, error %v", report.Problems, err)
		}
	})
}
