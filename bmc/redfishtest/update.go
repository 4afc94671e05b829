package redfishtest

const (
	jobServicePath = "/redfish/v1/JobService"
	jobsPath       = jobServicePath + "/Jobs"
	updateTaskID   = "JID_1"
	updateJobID    = "JobR000001-Update"
)

// updateStyle is how a BMC shows a running firmware update. The zero value is a running task with the update's name.
type updateStyle int

const (
	// updateAsFlashState is that of an iLO, which only shows an update in its UpdateService.
	updateAsFlashState updateStyle = iota + 1
	// updateAsIBMCTask has a misspelt name, and one object for its Messages (a dump in the notes of utool, a client of iBMC).
	updateAsIBMCTask
	// updateAsJob completes the task, and hands the work to a job (DMTF's Update registry, OperationTransitionedToJob;
	// lenovo/python-redfish-lenovo, examples/update_firmware.py).
	updateAsJob
)

// hasUpdateTask needs the lock.
func (s *Service) hasUpdateTask() bool {
	return s.trouble.Update != "" && s.profile.reports.update != updateAsFlashState
}

func (s *Service) describeUpdateTask() Document {
	d := Document{
		"@odata.id": taskServicePath + "/Tasks/" + updateTaskID, "@odata.type": "#Task.v1_5_1.Task",
		"Id": updateTaskID, "Name": s.trouble.Update, "TaskState": "Running", "TaskStatus": "OK",
	}

	switch s.profile.reports.update {
	case updateAsIBMCTask:
		d["Name"] = "Upgarde Task" //nolint:misspell // as the iBMC spells it
		d["Messages"] = Document{"MessageId": "iBMC.1.0.FirmwareUpgradeComponent", "Message": "Upgrading the Motherboard CPLD."}
		d["Oem"] = Document{"Huawei": Document{"TaskPercentage": "40%"}}
	case updateAsJob:
		d["TaskState"] = "Completed"
		d["Messages"] = []Document{{
			"MessageId": "Update.1.0.OperationTransitionedToJob", "MessageArgs": []string{jobsPath + "/" + updateJobID},
		}}
	default:
		d["PercentComplete"] = 40
	}

	return d
}

// addJobs adds the JobService of a Lenovo, whose three schedules for the power are always there (NVIDIA/libredfish,
// tests/mockups/lenovo). The caller holds the lock.
func (s *Service) addJobs(documents map[string]Document) {
	if s.profile.reports.update != updateAsJob {
		return
	}

	var paths []string
	add := func(id, name, state string, percent any) {
		paths = append(paths, jobsPath+"/"+id)
		documents[jobsPath+"/"+id] = Document{
			"@odata.type": "#Job.v1_0_7.Job", "Id": id, "Name": name, "JobState": state, "JobStatus": "OK", "PercentComplete": percent,
		}
	}

	add("PowerOff", "Power Off", "Suspended", nil)
	add("PowerOn", "Power On", "Suspended", nil)
	add("Restart", "Restart", "Suspended", nil)
	if s.trouble.Update != "" {
		add(updateJobID, s.trouble.Update, "Running", 40)
	}

	documents[jobServicePath] = Document{"Id": "JobService", "Jobs": link(jobsPath)}
	documents[jobsPath] = collection(jobsPath, "JobCollection", paths)
}
