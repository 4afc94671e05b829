package redfishtest

import (
	"encoding/json"
	"net/http"
	"strings"
)

const accountPath = "/redfish/v1/AccountService/Accounts/3"

// ExpirePassword makes the BMC demand another password, like a new BMC with its factory password.
// Log-ins work, but then a client may only change the password or log out (DSP0266, "Password
// change required handling").
func (s *Service) ExpirePassword() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expired = true
}

// SetPassword changes the password, as an administrator would. Open sessions continue.
func (s *Service) SetPassword(password string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.password = password
}

// passwordExpired reports whether the password must be changed before a client may use the path.
func (s *Service) passwordExpired(path string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.expired && path != accountPath && !strings.HasPrefix(path, sessionsPath)
}

func (s *Service) passwordChangeRequired(status int) Answer {
	const message = "The password provided for this account must be changed before access is granted."
	id := s.message("PasswordChangeRequired")
	if status == http.StatusForbidden {
		return fail(status, id, message, accountPath)
	}
	return Answer{Status: status, Body: encode(Document{"@Message.ExtendedInfo": []Document{{
		"MessageId": id, "Message": message, "MessageArgs": []string{accountPath},
	}}})}
}

func (s *Service) getAccount(*exchange) Answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return found(Document{
		"@odata.id": accountPath, "@odata.type": "#ManagerAccount.v1_3_0.ManagerAccount",
		"Id": "3", "Name": "User Account", "UserName": s.username, "PasswordChangeRequired": s.expired,
	})
}

func (s *Service) patchAccount(x *exchange) Answer {
	var wanted struct{ Password string }
	if err := json.Unmarshal(x.body, &wanted); err != nil || wanted.Password == "" {
		return s.malformed()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.password, s.expired = wanted.Password, false
	return Answer{Status: http.StatusNoContent}
}
