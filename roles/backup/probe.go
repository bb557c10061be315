package backup

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/ahelme/comfyume/cluster"
)

// probeTimeout bounds a Probe, for which a person is waiting.
const probeTimeout = 25 * time.Second

// Probe checks that the workshop can back up to t, by writing, reading and deleting a small object.
// It returns the target that worked, which for R2 may be in another jurisdiction, and whether that
// already belongs to the workshop under one of the given IDs.
func Probe(ctx context.Context, t Target, ids ...string) (found Target, used bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return findJurisdiction(t, func(t Target) (bool, error) { return probe(ctx, t, ids) })
}

func probe(ctx context.Context, t Target, ids []string) (used bool, err error) {
	t.retryDelay /= 8
	v, err := New(Config{Target: t, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return false, err
	}
	m, err := v.marker(ctx)
	used = err == nil
	if cluster.CodeOf(err) == cluster.NotFound {
		err = v.checkEmpty(ctx)
	}
	if err != nil {
		return false, err
	}
	if used && !slices.ContainsFunc(ids, func(id string) bool { return slices.Contains(m.Workshops, id) }) {
		return false, cluster.Errorf(cluster.Conflict, "%s holds another workshop's backups. Choose an empty bucket or folder. If this server replaces a lost one, restore it with that workshop's recovery kit instead.", t)
	}
	name := unfinished + rand.Text()
	if err := v.putVerified(ctx, name, []byte(name)); err != nil {
		_ = v.shelf.Remove(ctx, name) // It may have been stored. Nothing reads one that is left behind.
		return false, err
	}
	return used, v.shelf.Remove(ctx, name)
}

// checkEmpty fails if a target without a marker holds anything.
func (v *Vault) checkEmpty(ctx context.Context) error {
	var names []string
	if dir := v.cfg.Target.path; dir != "" && v.cfg.Target.fromForm { // A mistyped path may be a whole disk, so don't walk it.
		entries, err := os.ReadDir(dir)
		if err != nil {
			return fmt.Errorf("could not list %s: %w", dir, err)
		}
		for _, e := range entries {
			names = append(names, e.Name())
		}
	} else {
		all, err := listSizes(ctx, v.shelf, "")
		if err != nil {
			return err
		}
		for name := range all {
			names = append(names, name)
		}
	}
	for _, name := range names {
		if !strings.HasPrefix(name, "lost+found") && !strings.HasPrefix(name, unfinished) {
			return cluster.Errorf(cluster.Conflict, "%s is not empty and is not a backup target (it contains %s): choose an existing backup target or an empty location", v.Place(), name)
		}
	}
	return nil
}

// Summarize describes an error from Probe without raw errors, or the account ID in t's address.
func Summarize(err error, t Target) string {
	access, isAccess := errors.AsType[*accessError](err)
	if isAccess && !access.explained || cluster.CodeOf(err) == cluster.Internal {
		return "The bucket or folder couldn't be accessed. Check that it is available and that any keys are correct, then try again."
	}
	text := cluster.MessageOf(err)
	if t.Bucket() {
		text = strings.NewReplacer(t.String(), "“"+t.bucket+"”", t.host, "the storage service").Replace(text)
	}
	return strings.TrimSuffix(text, ".") + "."
}

func isBucketMissing(err error) bool {
	e, ok := errors.AsType[*accessError](err)
	return ok && e.noBucket
}

// explain names the cause of a failed request in the words of the form, or returns nil if it has
// none to add. The codes are those of https://developers.cloudflare.com/r2/api/error-codes/ and S3.
func (b *bucket) explain(do string, err error) *accessError {
	refused := func(format string, args ...any) *accessError {
		return &accessError{err: cluster.Errorf(cluster.Forbidden, format, args...)}
	}
	unreachable := func(format string, args ...any) *accessError {
		return &accessError{err: cluster.Errorf(cluster.Unavailable, format, args...), temporary: true}
	}
	switch r := minio.ToErrorResponse(err); {
	case r.Code == "InvalidArgument" && strings.Contains(r.Message, "access key has length"):
		return refused("The access key ID is wrong: R2's has 32 characters. Check that it isn't swapped with the secret access key or the token value.")
	case r.Code == "InvalidAccessKeyId" || r.StatusCode == http.StatusUnauthorized:
		return refused("The access key ID wasn't recognised. Check that it is correct, belongs to this account, and hasn't expired or been deleted.")
	case r.Code == "SignatureDoesNotMatch":
		return refused("The secret access key is wrong. Copy the Secret Access Key, not the token value.")
	case r.Code == "RequestTimeTooSkewed" || r.Code == "ExpiredRequest":
		return refused("The server's clock is wrong, so the bucket refuses its requests. Turn on time synchronisation on the server.")
	case r.Code == "NoSuchBucket":
		return &accessError{err: cluster.Errorf(cluster.Unavailable, "There is no bucket named %s at that address. Check the name, or create the bucket.", b.t.bucket), noBucket: true}
	case r.Code == "AccessDenied" && (do == "upload" || do == "remove"):
		return refused("These keys are read-only, or can't delete files. Create a token with Object Read & Write permission.")
	case r.Code == "AccessDenied": // A token for specific buckets also gets this in the wrong jurisdiction.
		e := refused("These keys have no access to a bucket named %s. Check the name, and that the token applies to this bucket.", b.t.bucket)
		e.noBucket = true
		return e
	case r.Code != "":
		return nil
	}
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return refused("The certificate of %s isn't trusted. Check the address and the server's clock.", b.t.host)
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return unreachable("Can't reach %s, because that name doesn't exist. Check the address.", b.t.host)
	}
	if strings.HasSuffix(b.t.host, r2Domain) && strings.Contains(err.Error(), "handshake failure") {
		return unreachable("Cloudflare refused the connection. Check the account ID in the address. If you have only just enabled R2, try again in 20 minutes.")
	}
	return unreachable("Can't reach %s. Check the address and the server's internet connection.", b.t.host)
}
