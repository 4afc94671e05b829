package kubernetes

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// withoutValues reduces an answer of the API server to fields and reasons (I9). Searching it for the object's values would
// not do: it also quotes the stored object, and a webhook may say anything. The result has the same code and reason.
func withoutValues(err error) error {
	answer, answered := errors.AsType[*apierrors.StatusError](err)
	if !answered {
		return err
	}
	s := answer.ErrStatus
	return &apierrors.StatusError{ErrStatus: metav1.Status{Status: s.Status, Code: s.Code, Reason: s.Reason, Message: summarize(s)}}
}

// knownReasons matches the words of Kubernetes that do not depend on a value (k8s.io/kubernetes, pkg/apis/*/validation and
// pkg/registry; k8s.io/apiserver, pkg/admission; k8s.io/apimachinery, pkg/util/validation).
var knownReasons = regexp.MustCompile(strings.Join([]string{
	"field is immutable(?: when `immutable` is set)?", `(?:may not|cannot) change (?:once set|roleRef)`, `is immutable(?: after creation)?`,
	"pod updates may not change fields", "updates to statefulset spec for fields other than [a-zA-Z', ]+ are forbidden",
	"`selector` does not match template `labels`", `provided (?:IP|port) is (?:already allocated|not in the valid range)`,
	`a valid (?:label|config key) must (?:be an empty string or )?consist of alphanumeric characters, '-', '_' or '\.'`,
	`a (?:lowercase RFC 1123 (?:subdomain|label)|DNS-1035 label) must consist of lower case alphanumeric characters`,
	`name part must consist of alphanumeric characters`, `must be a valid IP address`, `must be a valid CIDR value`,
	`(?:must be no|may not be) more than \d{1,7} (?:characters|bytes)`, `must be between \d{1,5} and \d{1,5}`,
	`must be greater than (?:or equal to 0|zero)`, `must be less than or equal to (?:cpu|memory) limit`,
	`(?:must be of type|expected) (?:string|boolean|integer|numeric|number|list|array|map|object)`, `in body should match`,
	`field not declared in schema`, `duplicate entries`, `unknown field`, `illegal base64 data`, `quantities must match the regular expression`,
	`(?:would violate|violates) PodSecurity "(?:baseline|restricted):(?:latest|v1\.\d+)"`, `exceeded quota`, `because it is being terminated`,
	`cannot (?:get|create|patch|update|delete) resource`, `attempting to grant RBAC permissions not currently held`,
	`denied (?:the )?request`, `does not support dry run`, `no endpoints available`, `connection refused`, `context deadline exceeded`,
	`certificate signed by unknown authority`, `etcdserver: (?:request timed out|request is too large|leader changed|no leader|mvcc: database space exceeded)`,
}, "|"))

var (
	// misfit is the answer to an object that does not fit its schema, perhaps with the field. It has status 500 and no
	// reason (k8s.io/apimachinery, pkg/util/managedfields/internal/structuredmerge.go).
	misfit = regexp.MustCompile(`^failed to (?:convert new|create typed patch object(?: \([^)]*\): (?:errors:\s+)?(\..*))?)`)
	// admitter is the name of the webhook or policy that has refused a request.
	admitter = regexp.MustCompile(`^(?:(?:Internal error occurred: failed calling|admission) (webhook) "|\S+ "[^"]*" is forbidden: (ValidatingAdmissionPolicy) ')([\w.-]+)["']`)
	// fieldPath is the start of a path, up to the first subscript that is no index. That is a key or a value of the object.
	fieldPath = regexp.MustCompile(`^(?:[\w.]|\[\d{1,3}\])*`)
	// listKey selects an item of a list in the paths of server-side apply.
	listKey = regexp.MustCompile(`\[(?:\w*=(?:"(?:[^"\\]|\\.)*"|\w+),?)+\]`)
)

// summarize only returns names of fields, objects and webhooks, and words that this file has.
func summarize(s metav1.Status) string {
	details := cmp.Or(s.Details, &metav1.StatusDetails{})
	parts := []string{statusName(s)}
	if m := misfit.FindStringSubmatch(s.Message); m != nil {
		parts[0] = cmp.Or(fieldPath.FindString(listKey.ReplaceAllString(m[1], "")), "a value") + " does not match the schema"
	}
	if m := admitter.FindStringSubmatch(s.Message); m != nil {
		parts = append(parts, m[1]+m[2]+" "+m[3])
	} else if s.Reason == metav1.StatusReasonNotFound {
		return strings.Join(strings.Fields(details.Kind+" "+details.Name+" not found"), " ")
	}
	var causes []string
	for _, cause := range details.Causes {
		if text := describeCause(cause); text != "" && !slices.Contains(causes, text) {
			causes = append(causes, text)
		}
	}
	if len(causes) == 0 {
		causes = reasonsIn(s.Message)
	}
	if len(causes) > 0 {
		parts = append(parts, strings.Join(causes, ", "))
	}
	return strings.Join(parts, ": ")
}

// statusName does not trust the reason, into which some webhooks put their message.
func statusName(s metav1.Status) string {
	if slices.Contains([]metav1.StatusReason{
		metav1.StatusReasonInvalid, metav1.StatusReasonBadRequest, metav1.StatusReasonForbidden, metav1.StatusReasonUnauthorized, metav1.StatusReasonConflict,
		metav1.StatusReasonAlreadyExists, metav1.StatusReasonRequestEntityTooLarge, metav1.StatusReasonMethodNotAllowed, metav1.StatusReasonTooManyRequests,
		metav1.StatusReasonInternalError, metav1.StatusReasonServiceUnavailable, metav1.StatusReasonTimeout, metav1.StatusReasonServerTimeout,
	}, s.Reason) {
		return string(s.Reason)
	}
	return fmt.Sprint("status ", s.Code)
}

// describeCause returns a field and what is wrong with it, or "" if the cause has no field.
func describeCause(cause metav1.StatusCause) string {
	path, reasons := fieldPath.FindString(cause.Field), reasonsIn(cause.Message)
	switch kind := field.ErrorType(cause.Type); {
	case path == "":
		return ""
	case len(reasons) > 0:
		return path + ": " + reasons[len(reasons)-1] // the value comes first, and may contain the same words
	case slices.Contains([]field.ErrorType{
		field.ErrorTypeRequired, field.ErrorTypeInvalid, field.ErrorTypeTypeInvalid, field.ErrorTypeNotSupported, field.ErrorTypeDuplicate,
		field.ErrorTypeNotFound, field.ErrorTypeForbidden, field.ErrorTypeTooLong, field.ErrorTypeTooMany,
	}, kind):
		return path + ": " + kind.String()
	}
	return path
}

func reasonsIn(message string) (reasons []string) {
	for _, reason := range knownReasons.FindAllString(message, -1) {
		if !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
	}
	return reasons
}
