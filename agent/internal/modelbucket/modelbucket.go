// Package modelbucket reads the instructor's bucket of plain model files. It keeps a listing, and signs
// temporary addresses so that GPU machines can download without the bucket's keys.
package modelbucket

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

const (
	relistAfter = 5 * time.Minute
	retryAfter  = 30 * time.Second
	// addressLifetime only limits the start of a request. A longer download asks for another address.
	addressLifetime = 15 * time.Minute
)

// Settings provides the saved connection; see connections.Service.
type Settings interface {
	Values(name string) (connections.Values, bool)
}

// Source is safe for concurrent use. A nil Source has no bucket.
type Source struct {
	settings Settings
	last     atomic.Pointer[listing]
	outdated atomic.Bool
}

// listing is not changed once it has been stored.
type listing struct {
	dispatch.Bucket
	values  connections.Values
	expires time.Time
	client  *backup.ReadOnlyBucket
	names   map[catalogue.ID]string
}

// New returns a source that follows the saved connection.
func New(settings Settings) *Source { return &Source{settings: settings} }

// current returns the listing of the saved connection, which has no files if that has just changed.
func (s *Source) current() listing {
	if s == nil {
		return listing{}
	}
	values, connected := s.settings.Values(ConnectionName)
	if last := s.last.Load(); connected && last != nil && maps.Equal(last.values, values) {
		return *last
	}
	return listing{Bucket: dispatch.Bucket{Endpoint: values["address"]}, values: values}
}

// Listing returns the bucket's models without waiting.
func (s *Source) Listing() dispatch.Bucket { return s.current().Bucket }

// Refresh lists the bucket if that is due. A failure keeps the previous listing, so that running
// downloads continue.
func (s *Source) Refresh(ctx context.Context) {
	next := s.current()
	if next.values == nil || !s.outdated.Swap(false) && time.Now().Before(next.expires) {
		return
	}
	if listed, err := list(ctx, next.values); err == nil {
		next = listed
	} else {
		next.Failed, next.expires = true, time.Now().Add(retryAfter)
	}
	s.last.Store(&next)
}

// Sign returns a temporary address of a model. Never store or log it.
func (s *Source) Sign(ctx context.Context, id catalogue.ID) (string, error) {
	l := s.current()
	if l.names[id] == "" {
		return "", catalogue.NoAnswer
	}
	return l.client.Sign(ctx, l.names[id], addressLifetime)
}

func list(ctx context.Context, v connections.Values) (listing, error) {
	target, err := targetOf(v)
	if err != nil {
		return listing{}, err
	}
	client, err := backup.ListReadOnly(ctx, target)
	if err != nil {
		return listing{}, err
	}
	l := listing{values: v, expires: time.Now().Add(relistAfter), client: client, names: map[catalogue.ID]string{}}
	l.Endpoint, _ = client.Target.Address()
	l.Files = map[catalogue.ID]int64{}
	for _, name := range slices.Sorted(maps.Keys(client.Files)) {
		id, ok := modelAt(name)
		size := client.Files[name]
		// Of two files for one model, the smaller may be an interrupted upload.
		if ok && size > l.Files[id] && size <= catalogue.MaxSize && len(l.Files) < catalogue.MaxModels {
			l.Files[id], l.names[id] = size, name
		}
	}
	return l, nil
}

// modelAt reads an object's name as TYPE/NAME. The bucket may also be a copy of a whole volume.
func modelAt(name string) (catalogue.ID, bool) {
	name = strings.TrimPrefix(strings.TrimPrefix(name, "models/"), workflow.V1SharedModels+"/")
	folder, file, _ := strings.Cut(name, "/")
	id := catalogue.ID{Folder: workflow.ModelKind(folder), Name: file}
	return id, id.Check() == nil && !workflow.IsV1Folder(folder) && !private.Named(name)
}
