package s3test

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"
)

// Account is a mock of a Cloudflare account with one R2 bucket and one API token. It checks
// requests' signatures and permissions. Set its fields before Start.
type Account struct {
	R2

	Bucket, KeyID, Secret string // Start fills in those that are empty

	EU       bool          // the bucket is in the EU jurisdiction
	US       bool          // or in that of the US
	ReadOnly bool          // the token has the Object Read permission
	Scoped   bool          // the token applies to this bucket only, so others are denied instead of missing
	Skew     time.Duration // of Cloudflare's clock from this machine's

	port string
}

// Start serves the account on loopback until the test ends.
func (a *Account) Start(t testing.TB) *Account {
	for field, usual := range map[*string]string{&a.Bucket: "films", &a.KeyID: strings.Repeat("4d1e", 8), &a.Secret: strings.Repeat("5ec2e7a0", 8)} {
		if *field == "" {
			*field = usual
		}
	}
	server := httptest.NewServer(a)
	t.Cleanup(server.Close)
	a.port = server.URL[strings.LastIndexByte(server.URL, ':'):]
	return a
}

// Address returns the account's S3 address in the EU or the default jurisdiction.
func (a *Account) Address(eu bool) string {
	host := strings.Repeat("ac", 16)
	if eu {
		host += ".eu"
	}
	return "http://" + host + ".r2.localhost" + a.port
}

var authorization = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=([^/]*)/([^,]+), ?SignedHeaders=([^,]+), ?Signature=(\w+)$`)

func (a *Account) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status, code, message := a.refusal(r)
	if status == 0 {
		a.R2.ServeHTTP(w, r)
		return
	}
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, `<?xml version="1.0" encoding="UTF-8"?><Error><Code>%s</Code><Message>%s</Message></Error>`, code, message) // The client may be gone.
}

// refusal follows https://developers.cloudflare.com/r2/api/error-codes/, and users' reports for the
// key's length (cloudflare/cloudflare-docs#9557) and the wrong jurisdiction (coollabsio/coolify#9305,
// cloudflare/sandbox-sdk#731). The clock's error and its 15 minutes are Amazon S3's.
func (a *Account) refusal(r *http.Request) (status int, code, message string) {
	auth := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	date, payload, query := r.Header.Get("X-Amz-Date"), r.Header.Get("X-Amz-Content-Sha256"), r.URL.Query()
	if query.Has("X-Amz-Signature") { // S3's query string authentication
		key, scope, _ := strings.Cut(query.Get("X-Amz-Credential"), "/")
		auth = []string{"", key, scope, query.Get("X-Amz-SignedHeaders"), query.Get("X-Amz-Signature")}
		date, payload = query.Get("X-Amz-Date"), "UNSIGNED-PAYLOAD"
	}
	signed, _ := time.Parse("20060102T150405Z", date) // A missing date is too far off.
	bucket, _, _ := strings.Cut(r.URL.Path[1:], "/")
	found := bucket == a.Bucket && strings.Contains(r.Host, ".eu.") == a.EU && strings.Contains(r.Host, ".us.") == a.US
	switch {
	case auth != nil && len(auth[1]) != 32:
		return http.StatusBadRequest, "InvalidArgument", fmt.Sprintf("Credential access key has length %d, should be 32", len(auth[1]))
	case auth == nil || auth[1] != a.KeyID:
		return http.StatusUnauthorized, "Unauthorized", "Unauthorized"
	case (time.Since(signed) + a.Skew).Abs() > 15*time.Minute:
		return http.StatusForbidden, "RequestTimeTooSkewed", "The request time is too far from the server's."
	case auth[4] != signature(r, a.Secret, auth[2], auth[3], date, payload):
		return http.StatusForbidden, "SignatureDoesNotMatch", "The signature does not match."
	case !found && !a.Scoped:
		return http.StatusNotFound, "NoSuchBucket", "The specified bucket does not exist."
	case !found || a.ReadOnly && r.Method != http.MethodGet && r.Method != http.MethodHead:
		return http.StatusForbidden, "AccessDenied", "Access Denied"
	}
	return 0, "", ""
}

// signature computes a request's AWS Signature Version 4.
func signature(r *http.Request, secret, scope, headers, date, payload string) string {
	query := r.URL.Query()
	query.Del("X-Amz-Signature")
	lines := []string{r.Method, r.URL.EscapedPath(), strings.ReplaceAll(query.Encode(), "+", "%20")}
	for name := range strings.SplitSeq(headers, ";") {
		value := r.Header.Get(name)
		if name == "host" {
			value = r.Host
		}
		lines = append(lines, name+":"+value)
	}
	canonical := sha256.Sum256([]byte(strings.Join(append(lines, "", headers, payload), "\n")))
	key := []byte("AWS4" + secret)
	for _, text := range append(strings.Split(scope, "/"), fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, canonical)) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		key = mac.Sum(nil)
	}
	return fmt.Sprintf("%x", key)
}
