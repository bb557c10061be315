package verda

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Errors that a caller can match with errors.Is.
var (
	ErrNotConfigured = errors.New("no Verda credentials are set")
	ErrNoCapacity    = errors.New("this machine type is sold out at Verda")
	ErrNoFunds       = errors.New("the Verda balance is too low")
	ErrUnauthorized  = errors.New("the client ID or secret was rejected by Verda")
	ErrNotFound      = errors.New("the Verda resource was not found")
	ErrBusy          = errors.New("this action is not currently allowed by Verda")
	ErrRateLimited   = errors.New("too many requests to Verda")
	ErrInvalid       = errors.New("the request was rejected by Verda")
	ErrNoSSHKey      = errors.New("the Verda account has no SSH key; add one in the Verda console before renting a machine")
	ErrNotOSVolume   = errors.New("only a machine's OS volume may be deleted")
)

// Error is a failed call.
type Error struct {
	Route      string        // such as "POST /instances"
	Status     int           // HTTP status; 0 if there was no reply
	Code       string        // Verda's error code, if any
	Message    string        // Verda's explanation, or the network error
	RetryAfter time.Duration // with ErrRateLimited

	kind      error // one of the errors above, a context's error, or nil
	uncertain bool
}

var codePattern = regexp.MustCompile(`^[A-Za-z_]{1,40}$`)

func (e *Error) Error() string {
	detail := e.Route
	if e.Status != 0 {
		detail += fmt.Sprintf(" returned HTTP %d", e.Status)
	}
	if (e.kind == nil || errors.Is(e.kind, ErrInvalid)) && e.Code != "invalid_request" && e.Code != "server_error" && codePattern.MatchString(e.Code) {
		detail += " with the code " + e.Code // which says more than the kind does
	}
	if e.Message != "" {
		detail += ": " + e.Message
	}
	switch {
	case e.Status == 0 && !errors.Is(e.kind, ErrRateLimited):
		return "no reply from Verda (" + detail + ")"
	case e.kind == nil:
		return "Verda API error (" + detail + ")"
	}
	return e.kind.Error() + " (" + detail + ")"
}

func (e *Error) Unwrap() error { return e.kind }

// Uncertain reports whether a call that failed may nevertheless have taken effect. After an uncertain
// Create, look for the order's tag instead of ordering again.
func Uncertain(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.uncertain
}

// Temporary reports whether a call failed in a way that says nothing about what it asked for.
func Temporary(err error) bool {
	var e *Error
	return errors.As(err, &e) && (e.Status == 0 || e.Status == http.StatusRequestTimeout || e.Status == http.StatusTooManyRequests || e.Status >= 500)
}

// RetryAfter is how long Verda has asked the caller to wait, or 0.
func RetryAfter(err error) time.Duration {
	var e *Error
	if errors.As(err, &e) {
		return e.RetryAfter
	}
	return 0
}

// readRefusal returns the code and the explanation in an error reply of any shape. A proxy's page has neither.
func readRefusal(reply []byte) (code, message string) {
	var body any
	_ = json.Unmarshal(reply, &body) // It stays nil.
	if fields, ok := body.(map[string]any); ok {
		code, _ = fields["code"].(string)
		delete(fields, "code")
		if usual := []any{fields["message"], fields["details"]}; flatten(usual) != "" {
			body = usual
		}
	}
	return code, flatten(body)
}

// flatten joins the texts in a JSON value, each after the name of its field.
func flatten(value any) string {
	var parts []string
	switch v := value.(type) {
	case string:
		return v
	case []any:
		for _, item := range v {
			parts = append(parts, flatten(item))
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			if text := flatten(v[name]); text != "" {
				parts = append(parts, name+": "+text)
			}
		}
	}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}

// refusal classifies an error reply. "Not found" and "sold out" need Verda's own code, because a proxy
// or a wrong address can produce the same status and proves neither.
func refusal(route string, status int, code, message string) *Error {
	e := &Error{Route: route, Status: status, Code: code, Message: message}
	switch {
	case status == http.StatusTooManyRequests:
		e.kind = ErrRateLimited
	case code == "service_unavailable" && route == routeCreate:
		e.kind = ErrNoCapacity
	case code == "insufficient_funds" || status == http.StatusPaymentRequired:
		e.kind = ErrNoFunds
	case code == "unauthorized_request" || status == http.StatusUnauthorized:
		e.kind = ErrUnauthorized
	case code == "not_found":
		e.kind = ErrNotFound
	case code == "forbidden_action":
		e.kind = ErrBusy
	case status >= 400 && status < 500 && status != http.StatusRequestTimeout:
		e.kind = ErrInvalid
	default:
		e.uncertain = true
	}
	return e
}

// unreadable is a successful reply that cannot be used.
func unreadable(route string) *Error {
	return &Error{Route: route, Status: http.StatusOK, Message: "the reply is not in the expected format", uncertain: true}
}

// ignoreNotFound treats a thing that is already gone as deleted.
func ignoreNotFound(err error) error {
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}
