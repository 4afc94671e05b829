package redfishtest

import (
	"encoding/json"
	"maps"
	"net/http"
)

// getBios returns the active BIOS settings.
func (s *Service) getBios(x *exchange) Answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.biosDocument(x, "Bios", s.bios, Document{
		"@Redfish.Settings": Document{"@odata.type": "#Settings.v1_3_0.Settings", "SettingsObject": link(x.path + "/Settings")},
	})
}

// getBiosSettings returns the settings for the next boot.
func (s *Service) getBiosSettings(x *exchange) Answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.biosDocument(x, "Settings", s.pendingBIOS, nil)
}

// biosDocument contains the setting with the URI for UEFI HTTP boot. The caller holds the lock.
func (s *Service) biosDocument(x *exchange, id string, changed map[string]string, more Document) Answer {
	if s.profile.Boot.URIAttribute == "" {
		return s.notFound(x)
	}
	attributes := map[string]string{s.profile.Boot.URIAttribute: ""}
	maps.Copy(attributes, changed)
	d := Document{"@odata.id": x.path, "@odata.type": "#Bios.v1_2_0.Bios", "Id": id, "Name": "BIOS Configuration", "Attributes": attributes}
	maps.Copy(d, more)
	return found(d)
}

// patchBiosSettings stores settings for the next boot. An iDRAC makes a job for it, whose task runs
// until then.
func (s *Service) patchBiosSettings(x *exchange) Answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.profile.Boot.URIAttribute == "" {
		return s.notFound(x)
	}
	var patch struct{ Attributes map[string]string }
	if err := json.Unmarshal(x.body, &patch); err != nil {
		return s.malformed()
	}
	if s.pendingBIOS == nil {
		s.pendingBIOS = map[string]string{}
	}
	maps.Copy(s.pendingBIOS, patch.Attributes)
	if s.profile.Boot.JobOnMode {
		s.counts.configJobs++
		return s.startTask(configJob, nil, func() Answer { return Answer{Status: http.StatusOK} })
	}
	return orNoContent(s.profile.Patched)
}

// applyBIOS activates the pending settings. The caller holds the lock.
func (s *Service) applyBIOS() {
	if s.pendingBIOS != nil {
		if s.bios == nil {
			s.bios = map[string]string{}
		}
		maps.Copy(s.bios, s.pendingBIOS)
		s.pendingBIOS = nil
	}
}
