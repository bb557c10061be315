package uploads

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

// source is a file on somebody's machine.
type source struct {
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	Mark   string `json:"mark"`
	Folder string `json:"folder,omitempty"` // of a model; "" = it is an input
	Since  int64  `json:"since"`            // when its person was added: who gets their name later does not get this
}

// upload is a folder USER/ID with the files "source" and "bytes".
type upload struct {
	source
	ID   string `json:"id"`
	Have int64  `json:"have"`
	path string // of its bytes
}

func (d *Desk) create(user cluster.User, s source) (upload, error) {
	u := upload{source: s, ID: rand.Text()}
	dir := filepath.Join(d.Dir, string(user), u.ID)
	raw, err := json.Marshal(s)
	err = errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "bytes"), nil, 0o600), os.WriteFile(filepath.Join(dir, "source"), raw, 0o600))
	return u, unwritten(err)
}

func (d *Desk) since(user cluster.User) int64 {
	var p people.Person
	d.People(func(t *people.Table) { p, _ = t.Person(user) })
	return p.Created
}

// unfinished are somebody's. What cannot be read is none, and goes when it is old.
func (d *Desk) unfinished(user cluster.User) []upload {
	out, since := []upload{}, d.since(user)
	all, _ := os.ReadDir(filepath.Join(d.Dir, string(user)))
	for _, e := range all {
		dir := filepath.Join(d.Dir, string(user), e.Name())
		u := upload{ID: e.Name(), path: filepath.Join(dir, "bytes")}
		raw, _ := os.ReadFile(filepath.Join(dir, "source"))
		info, err := os.Stat(u.path)
		if err != nil || json.Unmarshal(raw, &u.source) != nil || u.Since != since {
			continue
		}
		if u.Have = info.Size(); u.Have != u.Size {
			u.Have -= u.Have % Part // a part that was cut short is sent again
		}
		out = append(out, u)
	}
	return out
}

func (u *upload) add(part []byte) error {
	f, err := os.OpenFile(u.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt(part, u.Have)
	if err = errors.Join(err, f.Sync()); err != nil {
		return unwritten(errors.Join(err, f.Truncate(u.Have)))
	}
	u.Have += int64(len(part))
	return nil
}

func unwritten(err error) error {
	if errors.Is(err, syscall.ENOSPC) {
		return cluster.Errorf(cluster.NoSpace, "The workshop's disk is full. Tell your instructor. Your upload progress has been saved.")
	}
	return err
}

func (u *upload) remove() error { return os.RemoveAll(filepath.Dir(u.path)) }

// Expire removes what nobody has gone on with for KeptFor, until ctx ends.
func (d *Desk) Expire(ctx context.Context) {
	for {
		people, _ := os.ReadDir(d.Dir)
		for _, p := range people {
			d.expire(cluster.User(p.Name()))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Hour):
		}
	}
}

func (d *Desk) expire(user cluster.User) {
	defer d.lock(user)()
	all, _ := os.ReadDir(filepath.Join(d.Dir, string(user)))
	for _, e := range all {
		u := upload{path: filepath.Join(d.Dir, string(user), e.Name(), "bytes")}
		if info, err := os.Stat(u.path); errors.Is(err, os.ErrNotExist) || err == nil && time.Since(info.ModTime()) > KeptFor {
			_ = u.remove() // it is tried again in an hour
		}
	}
}
