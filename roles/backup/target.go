package backup

import (
	"cmp"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Target is where backups are kept, as --backup-to names it: a folder, or a bucket.
type Target struct {
	Spec string // as it was written

	path         string // of a folder
	host, bucket string
	prefix       string // "" or "name/"
	plain        bool   // without TLS: loopback only
	fromForm     bool   // errors are worded for the Connections page
	region       string
	keys         Keys
	still        time.Duration     // how long a transfer may stand still
	part         int64             // size of the parts of a large object, in bytes
	retryDelay   time.Duration     // before the first retry
	transport    http.RoundTripper // nil except in tests
}

// Keys sign requests to a bucket.
type Keys struct {
	ID, Secret string
	CA         string // PEM file of the authority behind the server's certificate; "" = the system's
}

// LegacyBuckets are the predecessor's old ones: they are kept as they are.
func LegacyBuckets() []string {
	return []string{"comfy-multi-model-vault-backup", "comfy-multi-cache", "comfy-multi-user-files"}
}

// ParseTarget reads dir:/mnt/backup or s3:https://HOST/BUCKET[/PREFIX]. It reaches
// out to nothing.
func ParseTarget(spec string, legacy []string) (Target, error) {
	bad := func(format string, args ...any) (Target, error) {
		return Target{}, cluster.Errorf(cluster.Invalid, "--backup-to="+spec+": "+format, args...)
	}
	kind, rest, _ := strings.Cut(spec, ":")
	switch {
	case kind == "dir" && filepath.IsAbs(rest):
		return Target{Spec: spec, path: filepath.Clean(rest), retryDelay: firstRetryDelay}, nil
	case kind == "dir":
		return bad("use an absolute path, such as --backup-to=dir:/mnt/backup")
	case kind != "s3":
		return bad("use dir: with an absolute path (dir:/mnt/backup), or s3: with a URL (s3:https://ACCOUNT.eu.r2.cloudflarestorage.com/BUCKET)")
	}
	u, err := url.Parse(rest)
	if err != nil || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return bad("use the form s3:https://HOST/BUCKET or s3:https://HOST/BUCKET/FOLDER, and put the keys in R2_ACCESS_KEY_ID and R2_SECRET_ACCESS_KEY")
	}
	t := Target{still: stillFor, part: partSize, retryDelay: firstRetryDelay, Spec: spec, host: strings.ToLower(u.Host), plain: u.Scheme == "http", region: "us-east-1"}
	if u.Scheme != "https" && !(t.plain && isLoopback(u.Hostname())) {
		return bad("bucket URLs must use https")
	}
	if right, wrong := r2Host(t.host); wrong {
		return bad("%s is not a valid Cloudflare R2 address; use s3:https://%s%s", t.host, right, u.Path)
	}
	if strings.HasSuffix(t.host, r2Domain) {
		t.region = "auto"
	}
	t.bucket, t.prefix, _ = strings.Cut(strings.Trim(u.Path, "/"), "/")
	if t.bucket == "" {
		return bad("add the bucket name after the host: s3:https://%s/BUCKET", t.host)
	}
	if slices.Contains(legacy, t.bucket) {
		return bad("bucket %s is marked as legacy (--backup-legacy) and is read-only: create a new bucket", t.bucket)
	}
	if t.prefix != "" {
		t.prefix += "/"
	}
	return t, nil
}

// String is the target for people, without keys.
func (t Target) String() string {
	if t.path != "" {
		return t.path
	}
	scheme := "https://"
	if t.plain {
		scheme = "http://"
	}
	return scheme + t.host + "/" + t.bucket + "/" + t.prefix
}

// With gives the keys of a bucket.
func (t Target) With(k Keys) Target {
	t.keys = k
	return t
}

// Folder is its path, "" for a bucket.
func (t Target) Folder() string { return t.path }

// Bucket reports whether it is one.
func (t Target) Bucket() bool { return t.bucket != "" }

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || strings.HasSuffix(host, localR2Domain) || ip != nil && ip.IsLoopback()
}

const r2Domain = ".r2.cloudflarestorage.com"

// knownJurisdictions are recognised even in the wrong part of an address. Any other must follow the account ID.
var knownJurisdictions = []string{"eu", "us", "fedramp"}

var jurisdictionName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,30}$`)

// r2Host mends a host that was meant to be Cloudflare R2's. The predecessor's
// notes had the region behind the domain, and uploads to it failed in silence.
func r2Host(host string) (right string, wrong bool) {
	if !strings.Contains(host, "cloudflarestorage") {
		return host, false
	}
	labels, account := strings.Split(host, "."), accountID.FindString(host)
	for _, l := range labels {
		if !slices.Contains(knownJurisdictions, l) && !slices.Contains([]string{"r2", "cloudflarestorage", "com"}, l) {
			account = cmp.Or(account, l)
		}
	}
	right = r2HostOf(cmp.Or(account, "ACCOUNT"), labels)
	return right, right != host
}

// r2HostOf returns an account's host in the jurisdiction that the labels of another host name.
func r2HostOf(account string, labels []string) string {
	if at := slices.Index(labels, "r2"); at >= 2 && labels[at-2] == account && jurisdictionName.MatchString(labels[at-1]) {
		return account + "." + labels[at-1] + r2Domain
	}
	for _, jurisdiction := range knownJurisdictions {
		if slices.Contains(labels, jurisdiction) {
			return account + "." + jurisdiction + r2Domain
		}
	}
	return account + r2Domain
}

// shelf opens the target.
func (t Target) shelf(log *slog.Logger) (shelf, error) {
	if t.path != "" {
		return folder{path: t.path, retryDelay: t.retryDelay, isTarget: true}, nil
	}
	return newBucket(t, log)
}
