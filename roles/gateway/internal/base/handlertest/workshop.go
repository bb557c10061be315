// Package handlertest calls the gateway's handlers directly, with real tables, storage and sign-in
// but without a server or replication.
package handlertest

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// Password signs in every account of a Workshop.
const Password = "right"

// Workshop has the participants ann and bob, and the instructor admin. Commands must not be proposed concurrently.
type Workshop struct {
	Tables  *state.Machine
	Propose cluster.Proposer
	Blobs   blob.Store
	Quotas  *quota.Book
	SignIn  *signin.SignIn
	Logger  *slog.Logger
	// FreeSpace is the largest number of bytes that Quotas accepts at once.
	FreeSpace int64

	t testing.TB
}

// New returns a workshop that has only its accounts.
func New(t testing.TB) *Workshop {
	t.Helper()
	w := &Workshop{t: t, Logger: slog.New(slog.DiscardHandler), FreeSpace: math.MaxInt64}
	w.Tables = state.New(w.Logger)
	w.Propose = peer.Proposals{Log: localLog{w.Tables}, Actor: "admin"}
	w.Commit(&state.SetLevel{Level: state.Level}, &people.Put{Name: "ann", Hash: Password}, &people.Put{Name: "bob", Hash: Password})
	w.Quotas = quota.New(quota.Config{Files: w.Tables.Files, Catalogue: w.Tables.Catalogue, Room: w.checkSpace, Now: time.Now})
	var err error
	emptyDisk := func(string) (free, total int64, err error) { return 1 << 40, 1 << 40, nil }
	w.Blobs, err = blob.OpenDir(blob.DirConfig{Path: t.TempDir(), Logger: w.Logger, Space: emptyDisk})
	Check(t, err)
	w.SignIn, err = signin.New(signin.Config{
		Instructor: "admin", InstructorHash: func() string { return Password }, Verify: func(hash, password string) bool { return hash == password },
		Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), People: w.Tables.People, Propose: w.Propose, Logger: w.Logger,
		Person: func(u cluster.User) (p people.Person, ok bool) {
			w.Tables.People(func(t *people.Table) { p, ok = t.Person(u) })
			return p, ok
		},
		MayLook: func(u cluster.User, began int64) (allowed bool) {
			w.Tables.Classroom(func(t *classroom.Table) { allowed = t.GoesOn(u, began, time.Now().UnixMilli()) })
			return allowed
		},
	})
	Check(t, err)
	return w
}

// System returns the workshop's storage as the gateway's services take it.
func (w *Workshop) System() *system.System {
	return &system.System{Tables: w.Tables, Propose: w.Propose, Blobs: w.Blobs, Quotas: w.Quotas, Updates: system.NewUpdates(), Logger: w.Logger, Now: time.Now}
}

func (w *Workshop) checkSpace(_ cluster.User, n int64) error {
	if n > w.FreeSpace {
		return cluster.Errorf(cluster.NoSpace, "the disk is full")
	}
	return nil
}

// Commit applies commands one at a time, and fails the test if one is refused.
func (w *Workshop) Commit(commands ...cluster.Command) {
	w.t.Helper()
	for _, command := range commands {
		Check(w.t, cluster.Commit(w.t.Context(), w.Propose, command))
	}
}

// Store adds a blob.
func (w *Workshop) Store(content []byte) cluster.Ref {
	w.t.Helper()
	ref, _, err := w.Blobs.Put(w.t.Context(), bytes.NewReader(content), int64(len(content)))
	Check(w.t, err)
	return ref
}

// ViewPass gives the instructor read-only access to a workspace for ten minutes, and returns the pass.
func (w *Workshop) ViewPass(u cluster.User) string {
	w.t.Helper()
	w.Commit(&classroom.AllowLook{User: u, Until: time.Now().Add(10 * time.Minute).UnixMilli()})
	outcome, err := w.Propose.Propose(w.t.Context(), &classroom.LookAt{User: u})
	var began int64
	Check(w.t, errors.Join(err, outcome.Decode(&began)))
	pass, err := w.SignIn.NewLook(signin.Identity{}, u, began)
	Check(w.t, err)
	return pass
}

// localLog applies entries at once. Each is at least a millisecond later than the one before.
type localLog struct{ tables *state.Machine }

func (l localLog) Propose(_ context.Context, commands ...[]byte) ([][]byte, uint64, error) {
	index, at := l.tables.Applied()
	return l.tables.Apply(index+1, max(at+1, time.Now().UnixMilli()), commands), index + 1, nil
}
