package autocert

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/acme"
)

const maxDetail = 600 // bytes

// failure explains a failed order.
type failure struct {
	Reason string `json:"reason"`
	Detail string `json:"detail"` // the authority's own words

	retryAfter time.Time
}

const (
	wrongServer = "The certificate authority didn't reach this server. Point the domain's A and AAAA records here, without a proxy, and open TCP port 443."
	notIssued   = "The certificate authority didn't complete the order."
)

// reason explains an error type from RFC 8555, section 6.7.
func reason(problemType string) string {
	switch strings.TrimPrefix(problemType, "urn:ietf:params:acme:error:") {
	case "dns":
		return "The certificate authority couldn't look up the domain. Add an A record with this server's public IP address."
	case "caa":
		return "The domain's CAA record doesn't allow this certificate authority. Change or remove that record."
	case "rateLimited":
		return "The certificate authority's rate limit was reached."
	case "rejectedIdentifier":
		return "The certificate authority doesn't accept this name. Check --domain."
	case "invalidContact", "unsupportedContact":
		return "The certificate authority rejected the email address. Check --acme-email."
	}
	return ""
}

func explain(err error, now time.Time) failure {
	fallback := notIssued
	if failed, ok := errors.AsType[*acme.AuthorizationError](err); ok && len(failed.Errors) > 0 {
		err, fallback = failed.Errors[0], wrongServer
	} else if failed, ok := errors.AsType[*acme.OrderError](err); ok && failed.Problem != nil {
		err = failed.Problem
	} else if _, ok := errors.AsType[*url.Error](err); ok {
		fallback = "This server couldn't connect to the certificate authority. Check its internet connection."
	}
	problem, ok := errors.AsType[*acme.Error](err)
	if !ok {
		return failure{Reason: fallback, Detail: err.Error()}
	}
	f := failure{Reason: cmp.Or(reason(problem.ProblemType), fallback), Detail: problem.Detail}
	header := problem.Header.Get("Retry-After")
	if seconds, err := strconv.Atoi(header); err == nil {
		f.retryAfter = now.Add(time.Duration(seconds) * time.Second)
	} else if date, err := http.ParseTime(header); err == nil {
		f.retryAfter = date
	}
	return f
}
