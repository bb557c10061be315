package backup

import (
	"context"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/ahelme/comfyume/cluster"
)

// localR2Domain takes the place of r2Domain for a mock of R2 on loopback.
const localR2Domain = ".r2.localhost"

var (
	accountID  = regexp.MustCompile(`(?i)\b[0-9a-f]{32}\b`)
	bucketName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	folderName = regexp.MustCompile(`^[\w./-]*$`)
)

func invalid(format string, args ...any) (Target, error) {
	return Target{}, cluster.Errorf(cluster.Invalid, format, args...)
}

// FolderTarget returns the folder that was entered in a form. Like BucketTarget, it words its
// errors, and those of the target, without flags or environment keys.
func FolderTarget(path string) (Target, error) {
	path = strings.TrimPrefix(path, "dir:")
	switch {
	case !filepath.IsAbs(path):
		return invalid("Enter the folder's full path on the server, such as /mnt/backup.")
	case strings.ContainsAny(path, `,\`) || strings.ContainsFunc(path, unicode.IsControl): // A recovery kit couldn't name it.
		return invalid("The folder's path can't contain commas, backslashes or line breaks.")
	}
	t, err := ParseTarget("dir:"+filepath.Clean(path), nil)
	t.fromForm = true
	return t, err
}

// BucketTarget returns the bucket that was entered in a form. The address may include the bucket.
// For R2, it may also be the account ID, or the address of the bucket's page in Cloudflare's dashboard.
func BucketTarget(address, bucket string, legacy []string) (Target, error) {
	endpoint, path, err := splitAddress(address)
	if err != nil {
		return Target{}, err
	}
	bucket = strings.Trim(strings.TrimPrefix(bucket, "s3://"), "/")
	switch {
	case bucket == "" && path == "":
		return invalid("Enter the bucket's name.")
	case bucket == "" || strings.HasPrefix(path+"/", bucket+"/"):
		bucket = path
	case path != "" && !strings.HasPrefix(bucket, path+"/"):
		return invalid("The address ends with one bucket name, but another is entered under Bucket. Correct one of them.")
	}
	name, prefix, _ := strings.Cut(bucket, "/")
	switch {
	case !bucketName.MatchString(name):
		return invalid("A bucket's name has 3 to 63 lower-case letters, digits and hyphens. Copy it from your provider's list of buckets.")
	case !folderName.MatchString(prefix) || prefix != "" && (!filepath.IsLocal(prefix) || filepath.Clean(prefix) != prefix):
		return invalid("A folder in the bucket can only have letters, digits, dots, hyphens and underscores in its name.")
	case slices.Contains(legacy, name):
		return invalid("The bucket %s belongs to the previous installation and is kept read-only. Create a new bucket.", name)
	}
	t, err := ParseTarget("s3:"+endpoint+"/"+bucket, nil)
	if err != nil {
		return invalid("The address must start with https://")
	}
	t.fromForm = true
	return t, nil
}

// splitAddress separates the scheme and host from the bucket, if there is one. Errors don't repeat
// the address, which may be a key that was pasted into the wrong field.
func splitAddress(address string) (endpoint, path string, err error) {
	address = strings.TrimPrefix(strings.TrimPrefix(address, "s3:"), "//")
	if account := strings.TrimRight(address, "/"); account != "" && accountID.FindString(account) == account {
		address = account + r2Domain
	}
	if !strings.Contains(address, "://") {
		address = "https://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.User != nil || strings.Contains(u.Host, ",") || !strings.Contains(u.Hostname(), ".") && !isLoopback(u.Hostname()) {
		return "", "", cluster.Errorf(cluster.Invalid, "That isn't a bucket's address. For R2, copy the S3 API address from the bucket's Settings page in Cloudflare.")
	}
	host, path := strings.ToLower(u.Host), strings.Trim(u.Path, "/")
	account := strings.ToLower(accountID.FindString(host + "/" + path))
	switch {
	case strings.HasSuffix(host, ".r2.dev"):
		return "", "", cluster.Errorf(cluster.Invalid, "That is the bucket's public address. Turn off public access, then copy the S3 API address from the bucket's Settings page in Cloudflare.")
	case host != "dash.cloudflare.com" && !strings.Contains(host, "cloudflarestorage"):
		return u.Scheme + "://" + host, path, nil
	case account == "":
		return "", "", cluster.Errorf(cluster.Invalid, "The address must include your Cloudflare account ID, which has 32 characters. Copy the S3 API address from the bucket's Settings page.")
	}
	labels := strings.Split(host, ".")
	if host == "dash.cloudflare.com" { // ACCOUNT/r2/JURISDICTION/buckets/BUCKET/TAB
		page, rest, isBucket := strings.Cut(path, "/buckets/")
		labels = strings.Split(page, "/")
		if isBucket && len(labels) == 3 && labels[2] != "default" {
			labels = []string{account, labels[2], "r2"}
		}
		path, _, _ = strings.Cut(rest, "/")
	} else if labels[0] == "catalog" { // ACCOUNT/BUCKET
		_, path, _ = strings.Cut(path, "/")
	} else if slices.Index(labels, account) == 1 { // BUCKET.ACCOUNT.r2...
		path = strings.Trim(labels[0]+"/"+path, "/")
	}
	return "https://" + r2HostOf(account, labels), path, nil
}

// Address returns a bucket's scheme and host, and its name with any folder.
func (t Target) Address() (endpoint, bucket string) {
	scheme, _, _ := strings.Cut(t.String(), "://")
	return scheme + "://" + t.host, strings.TrimSuffix(t.bucket+"/"+t.prefix, "/")
}

// Jurisdiction returns that of an R2 address, such as "eu". It is "" for the default one, or another provider.
func (t Target) Jurisdiction() string {
	if labels := strings.Split(t.host, "."); len(labels) > 2 && labels[2] == "r2" {
		return labels[1]
	}
	return ""
}

// findJurisdiction calls try with t and then, while the bucket is missing, with the same account in R2's other
// public jurisdictions. R2 only serves a bucket at the address of its own.
func findJurisdiction[T any](t Target, try func(Target) (T, error)) (Target, T, error) {
	result, err := try(t)
	account, domain, _ := strings.Cut(t.host, ".")
	domain = "." + strings.TrimPrefix(domain, t.Jurisdiction()+".")
	if name, _, _ := strings.Cut(domain, ":"); !isBucketMissing(err) || name != r2Domain && name != localR2Domain {
		return t, result, err
	}
	for _, jurisdiction := range []string{"", ".eu", ".us"} {
		other := t
		other.host = account + jurisdiction + domain
		if other.host == t.host {
			continue
		}
		other.Spec = strings.Replace(t.Spec, t.host, other.host, 1)
		if found, err := try(other); !isBucketMissing(err) {
			return other, found, err
		}
	}
	return t, result, err
}

// dialLocalhost connects to a name under .localhost without asking a resolver (RFC 6761, 6.3).
func dialLocalhost(ctx context.Context, network, address string) (net.Conn, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	return (&net.Dialer{}).DialContext(ctx, network, net.JoinHostPort("127.0.0.1", port))
}
