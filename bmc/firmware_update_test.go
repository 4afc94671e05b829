package bmc

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/bmc/redfishtest"
)

const (
	tasksPath = "/redfish/v1/TaskService/Tasks"
	jobsPath  = "/redfish/v1/JobService/Jobs"
)

func askForUpdate(t *testing.T, c *Client) bmcreport.Reading {
	t.Helper()

	return examineOrFail(t, c, bmcreport.Ask(bmcreport.TopicUpdate))
}

// listingTasks returns a profile with these tasks in place of its own.
func listingTasks(tasks ...redfishtest.Document) redfishtest.Profile {
	p := redfishtest.Generic()

	links := make([]redfishtest.Document, 0, len(tasks))
	for i, task := range tasks {
		path := fmt.Sprint(tasksPath, "/", i)
		links = append(links, redfishtest.Document{"@odata.id": path})
		p.Extra = append(p.Extra, redfishtest.Extra{Path: path, Instead: true, Document: task})
	}

	p.Extra = append(p.Extra, redfishtest.Extra{Path: tasksPath, Instead: true, Document: redfishtest.Document{"Members": links}})

	return p
}

func TestI30EveryVendorShowsARunningUpdate(t *testing.T) {
	t.Parallel()

	for _, p := range append([]redfishtest.Profile{redfishtest.Huawei()}, reportingProfiles...) {
		for _, expansion := range []string{"absent", "offered", "refused"} {
			p.Expands, p.RefusesTaskExpansion = expansion != "absent", expansion == "refused"
			s, c := startInPOST(t, p)

			for _, name := range []string{"", "Firmware Update: BIOS"} {
				s.SetTrouble(redfishtest.Trouble{Update: name})

				r := askForUpdate(t, c)
				if !r.Knows(bmcreport.TopicUpdate) || r.MayBeUpdating() != (name != "") || strings.Contains(r.Update, "40%") != (name != "") {
					t.Errorf("%s with the update %q and $expand %s: %+v", p.Name, name, expansion, r)
				}
			}
		}
	}
}

func TestI30ARunningTaskHoldsThePowerUnlessItIsKnownToBeHarmless(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		name, state, target string
		holds               bool
	}{
		{"BIOS Update", "Running", "", true},
		{"Task 7", "Running", "", true},
		{"Task 7", "Running", "/redfish/v1/UpdateService/update", true},
		{"Task 7", "Running", "/redfish/v1/Systems/1/Actions/Oem/Flash", true},
		{"Task 7", "Verifying", "", true},
		{"Task 7", "Cancelling", "", true},
		{"Task 7", "", "", true},
		{"Restart after the update", "Running", "", true},

		{"Firmware Update: BIOS", "Starting", "", false},
		{"Firmware Update: BIOS", "Pending", "", false},
		{"Firmware Update: BIOS", "Scheduled", "", false},
		{"Firmware Update: BIOS", "COMPLETED", "", false},
		{"Firmware Update: BIOS", "Exception", "", false},
		{"Configure: BIOS.Setup.1-1", "Running", "", false},
		{"ConfigBIOS:BIOS.Setup.1-1", "Running", "", false},
		{"Computer Reset", "Running", "", false},
		{"Power On", "Running", "", false},
		{"vmm connect task", "Running", "", false},
		{"EventService - POST Event Notification Task - Subscription 3", "Running", "", false},
		{"Task 7", "Running", "/redfish/v1/Systems/1/Actions/ComputerSystem.Reset", false},
		{"Task 7", "Running", "/redfish/v1/Systems/1/", false},
		{"Task 7", "Running", "/redfish/v1/Managers/1/VirtualMedia/CD/Actions/VirtualMedia.InsertMedia", false},
	} {
		task := redfishtest.Document{"Name": tt.name, "TaskState": tt.state, "Payload": redfishtest.Document{"TargetUri": tt.target}}
		_, c := startInPOST(t, listingTasks(task))

		if r := askForUpdate(t, c); r.MayBeUpdating() != tt.holds || !r.Knows(bmcreport.TopicUpdate) {
			t.Errorf("%+v: %+v", tt, r)
		}
	}
}

func TestI30OurOwnTasksDoNotHoldThePower(t *testing.T) {
	t.Parallel()

	unnamed := redfishtest.Generic()
	unnamed.Tasks = redfishtest.TaskRules{Patches: true, UntilBoot: true}

	s, c := startInPOST(t, unnamed)
	if _, err := c.ArmNetworkBoot(t.Context()); err != nil {
		t.Fatal(err)
	}

	if r := askForUpdate(t, c); r.MayBeUpdating() {
		t.Errorf("the task of our boot override holds the power: %+v", r)
	}
	if r := askForUpdate(t, dial(t, configFor(t, s))); !r.MayBeUpdating() {
		t.Errorf("the same task is harmless for a client that has not started it: %+v", r)
	}
}

func TestI14AListOfTasksThatCannotBeReadHoldsThePower(t *testing.T) {
	t.Parallel()

	refuse := func(status int) redfishtest.Action { return redfishtest.Respond(status, "") }
	unlicensed := redfishtest.Respond(http.StatusForbidden, redfishtest.ErrorBody("Base.1.4.GeneralError", "SMC.1.0.OemLicenseNotPassed", ""))

	for name, tt := range map[string]struct {
		profile redfishtest.Profile
		fault   redfishtest.Fault
		holds   bool
	}{
		"failing tasks":     {redfishtest.Dell(), redfishtest.Fault{Path: tasksPath, Action: refuse(500)}, true},
		"forbidden tasks":   {redfishtest.Generic(), redfishtest.Fault{Path: tasksPath, Action: refuse(403)}, true},
		"a lost connection": {redfishtest.Generic(), redfishtest.Fault{Path: tasksPath, Action: redfishtest.CloseConnection()}, true},
		"failing jobs":      {redfishtest.Lenovo(), redfishtest.Fault{Path: jobsPath, Action: refuse(503)}, true},
		"a failing job":     {redfishtest.Lenovo(), redfishtest.Fault{Path: jobsPath + "/PowerOn", Action: refuse(500)}, true},
		"a failing iLO":     {redfishtest.HPE(), redfishtest.Fault{Path: "/redfish/v1/UpdateService", Action: refuse(500)}, true},

		"one failure":     {redfishtest.Generic(), redfishtest.Fault{Path: tasksPath, Times: 1, Action: refuse(503)}, false},
		"no list":         {redfishtest.Generic(), redfishtest.Fault{Path: tasksPath, Action: refuse(404)}, false},
		"no support":      {redfishtest.Generic(), redfishtest.Fault{Path: tasksPath, Action: refuse(501)}, false},
		"no licence":      {redfishtest.Generic(), redfishtest.Fault{Path: tasksPath, Action: unlicensed}, false},
		"a job that left": {redfishtest.Lenovo(), redfishtest.Fault{Path: jobsPath + "/PowerOn", Action: refuse(404)}, false},
	} {
		s, c := startInPOST(t, tt.profile)
		s.Inject(tt.fault)

		if r := askForUpdate(t, c); r.MayBeUpdating() != tt.holds || r.Update != "" || tt.holds && r.Knows(bmcreport.TopicUpdate) {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

func TestI10LookingForAnUpdateTakesFewRequests(t *testing.T) {
	t.Parallel()

	ended := make([]redfishtest.Document, 200)
	for i := range ended {
		ended[i] = redfishtest.Document{"TaskState": "Completed"}
	}

	lenovo, history := redfishtest.Lenovo(), listingTasks(ended...)
	lenovo.Expands, history.Expands = true, true

	for name, tt := range map[string]struct {
		profile  redfishtest.Profile
		requests int
	}{
		"no tasks":                  {redfishtest.Generic(), 1},
		"tasks and jobs":            {lenovo, 2},
		"many tasks":                {history, 1},
		"many tasks without expand": {listingTasks(ended...), 1 + mostTasks},
	} {
		s, c := startInPOST(t, tt.profile)
		if _, err := c.Identify(t.Context()); err != nil {
			t.Fatal(err)
		}

		before := len(s.Requests())
		r := askForUpdate(t, c)

		if sent := len(s.Requests()) - before; sent != tt.requests || r.MayBeUpdating() {
			t.Errorf("%s: %+v after %d requests", name, r, sent)
		}
	}
}

func TestI30AnUpdateIsFoundAtEitherEndOfALongList(t *testing.T) {
	t.Parallel()

	for _, at := range []int{0, 99} {
		tasks := make([]redfishtest.Document, 100)
		for i := range tasks {
			tasks[i] = redfishtest.Document{"TaskState": "Completed"}
		}
		tasks[at] = redfishtest.Document{"Name": "BIOS Update", "TaskState": "Running"}

		if _, c := startInPOST(t, listingTasks(tasks...)); askForUpdate(t, c).Update == "" {
			t.Errorf("task %d was not read", at)
		}
	}
}
