package backup

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/ahelme/comfyume/cluster"
)

// staleUpload is how old the start of a large upload may be to be gone on with.
const staleUpload = 7 * 24 * time.Hour

// putParts sends a large object. What an earlier try left at the server is compared
// with what would be sent now, part by part, and not sent again.
func (b *bucket) putParts(ctx context.Context, name string, from io.ReaderAt, size int64, sum string) error {
	id, there, err := b.upload(ctx, name)
	if err != nil {
		return err
	}
	whole := newSum()
	var done []minio.CompletePart
	for i, off := 1, int64(0); off < size; i, off = i+1, off+b.t.part {
		n := min(b.t.part, size-off)
		m, s, got, err := sums(ctx, io.TeeReader(io.NewSectionReader(from, off, n), whole))
		if err != nil || got != n {
			return errors.Join(cluster.Errorf(cluster.Internal, "could not read all of %s (got %d of %d bytes at offset %d)", name, got, n, off), err)
		}
		if p, ok := there[i]; ok && p.Size == n && strings.Trim(p.ETag, `"`) == m {
			done = append(done, minio.CompletePart{PartNumber: i, ETag: p.ETag})
			continue
		}
		var p minio.ObjectPart
		err = b.request(ctx, "upload part of", name, func(ctx context.Context, w *watch) (err error) {
			p, err = b.core.PutObjectPart(ctx, b.t.bucket, b.at(name), id, i, w.reader(io.NewSectionReader(from, off, n)), n, minio.PutObjectPartOptions{Md5Base64: base64Of(m), Sha256Hex: s})
			return err
		})
		if err != nil {
			return err
		}
		done = append(done, minio.CompletePart{PartNumber: i, ETag: p.ETag})
	}
	if whole.hex() != sum { // before it gets its name
		return errors.Join(cluster.Errorf(cluster.Internal, "%s did not match its checksum and was not stored", name), b.core.AbortMultipartUpload(ctx, b.t.bucket, b.at(name), id))
	}
	return b.request(ctx, "finish uploading", name, func(ctx context.Context, w *watch) error {
		w.timer.Reset(serverWorkTimeout) // joining the parts takes the server a while
		_, err := b.core.CompleteMultipartUpload(ctx, b.t.bucket, b.at(name), id, done, minio.PutObjectOptions{})
		if minio.ToErrorResponse(err).Code == "NoSuchUpload" && b.checkSize(ctx, name, size) == nil {
			return nil // an earlier attempt succeeded, and its response was lost
		}
		return err
	})
}

// upload finds the upload that an earlier try began, with its parts, or begins one.
// Old ones are given up.
func (b *bucket) upload(ctx context.Context, name string) (id string, parts map[int]minio.ObjectPart, err error) {
	var begun []minio.ObjectMultipartInfo
	err = b.request(ctx, "list unfinished uploads of", name, func(ctx context.Context, _ *watch) error {
		begun = nil
		for u := range b.core.Client.ListIncompleteUploads(ctx, b.t.bucket, b.at(name), true) {
			if u.Err != nil {
				return u.Err
			}
			begun = append(begun, u)
		}
		return context.Cause(ctx)
	})
	if err != nil {
		return "", nil, err
	}
	var newest time.Time
	for _, u := range begun {
		switch {
		case u.Key != b.at(name):
		case time.Since(u.Initiated) > staleUpload:
			if err := b.core.AbortMultipartUpload(ctx, b.t.bucket, u.Key, u.UploadID); err != nil {
				b.log.Debug("could not abort an old upload", "name", name, "err", err)
			}
		case u.Initiated.After(newest):
			id, newest = u.UploadID, u.Initiated
		}
	}
	parts = map[int]minio.ObjectPart{}
	if id == "" {
		err = b.request(ctx, "start uploading", name, func(ctx context.Context, _ *watch) (err error) {
			id, err = b.core.NewMultipartUpload(ctx, b.t.bucket, b.at(name), minio.PutObjectOptions{})
			return err
		})
		return id, parts, err
	}
	for marker := 0; ; {
		var page minio.ListObjectPartsResult
		err := b.request(ctx, "list the uploaded parts of", name, func(ctx context.Context, _ *watch) (err error) {
			page, err = b.core.ListObjectParts(ctx, b.t.bucket, b.at(name), id, marker, 1000)
			return err
		})
		if err != nil {
			return "", nil, err
		}
		for _, p := range page.ObjectParts {
			parts[p.PartNumber] = p
		}
		if !page.IsTruncated {
			break
		}
		marker = page.NextPartNumberMarker
	}
	b.log.Info("resuming an interrupted upload", "name", name, "parts", len(parts))
	return id, parts, nil
}
