package agent

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	gatewayquota "github.com/ahelme/comfyume/roles/gateway/quota"
)

// On a 100 kB disk, ann has 60 kB and bob has nothing. At 76% full, each has a share of 32 kB.
func TestUploadsGiveWayBeforeJobs(t *testing.T) {
	type upload = gatewayquota.Upload
	const kB = 1000
	for _, c := range []struct {
		name      string
		percent   int64
		user      cluster.User
		upload    upload
		quota     int64
		offloaded bool // ann's file is only in the bucket
		working   bool // offloading is on and working
		want      string
	}{
		{name: "shares don't apply while there is room", percent: 70, user: "ann", upload: upload{Bytes: 9 * kB}},
		{name: "room is kept for results", percent: 70, user: "bob", upload: upload{Bytes: 11 * kB}, want: "kept for everyone's results"},
		{name: "a resumable upload needs room for its copy", percent: 70, user: "bob", upload: upload{Bytes: 9 * kB, Copied: true}, want: "kept for everyone's results"},
		{name: "an upload's own bytes don't count twice", percent: 78, user: "ann", upload: upload{Bytes: 9 * kB, Written: 8 * kB}},
		{name: "over the share", percent: 76, user: "ann", upload: upload{Bytes: 1}, want: "You're using 60 kB, and your share is 32 kB. Delete files you no longer need at /ann/workshop/files"},
		{name: "over the share with an unknown size", percent: 76, user: "ann", want: "used your share"},
		{name: "under the share", percent: 76, user: "bob", upload: upload{Bytes: 4 * kB}},
		{name: "would exceed the share", percent: 76, user: "bob", upload: upload{Bytes: 33 * kB}, want: "take you over your share"},
		{name: "footage stops before jobs", percent: 81, user: "bob", upload: upload{Bytes: 2 * kB}, want: "kept for everyone's results"},
		{name: "a start frame while jobs are accepted", percent: 85, user: "bob", upload: upload{Bytes: kB}},
		{name: "nothing once jobs are refused", percent: 86, user: "bob", upload: upload{Bytes: 1}, want: "new jobs and uploads are paused"},
		{name: "a quota replaces the share", percent: 76, user: "ann", quota: 70 * kB, upload: upload{Bytes: 3 * kB}},
		{name: "a quota applies on an empty disk", percent: 1, user: "ann", quota: 61 * kB, upload: upload{Bytes: 3 * kB}, want: "61 kB quota"},
		{name: "a quota doesn't refuse a document", percent: 1, user: "ann", quota: 61 * kB, upload: upload{Bytes: 3 * kB, Document: true}},
		{name: "offloaded files don't count", percent: 76, user: "ann", offloaded: true, upload: upload{Bytes: kB}},
		{name: "temporary while offloading", percent: 76, user: "ann", working: true, upload: upload{Bytes: kB}, want: "This is temporary"},
	} {
		t.Run(c.name, func(t *testing.T) {
			quiet := slog.New(slog.DiscardHandler)
			free := int64(100 * kB)
			store, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), Logger: quiet, Space: func(string) (int64, int64, error) { return free, 100 * kB, nil }})
			if err != nil {
				t.Fatal(err)
			}
			ref, size, err := store.Put(t.Context(), bytes.NewReader(make([]byte, 60*kB)), 60*kB)
			if err != nil {
				t.Fatal(err)
			}
			commands := []cluster.Command{
				&state.SetLevel{Level: state.Level}, &people.Put{Name: "ann", Hash: "h"}, &people.Put{Name: "bob", Hash: "h"},
				&files.PutInput{User: "ann", Place: files.Place{Area: files.Input, Name: "a.mov"}, Ref: ref, Size: size}, &state.SetDisk{User: "ann", Bytes: c.quota},
			}
			if c.offloaded {
				commands = append(commands, &state.PutOffloaded{Files: []state.OffloadedFile{{Ref: ref, Size: size, Store: "bucket"}}})
				if err := store.Remove(ref); err != nil {
					t.Fatal(err)
				}
			}
			tables := state.New(quiet)
			for i, command := range commands {
				raw, err := state.Encode(command, "", "admin")
				if err == nil {
					_, err = state.DecodeAnswer(tables.Apply(uint64(i+1), 1, [][]byte{raw})[0])
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			free = (100 - c.percent) * kB
			err = uploadGuard{tables: tables, store: store, offloading: func() bool { return c.working }}.admit(c.user, c.upload)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

func TestLargeDiskFilledByOtherProgramsAcceptsUploads(t *testing.T) {
	quiet := slog.New(slog.DiscardHandler)
	for free, accepted := range map[int64]bool{380e9: true, 305e9: false} { // Jobs stop at 300 GB.
		store, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), Logger: quiet, Space: func(string) (int64, int64, error) { return free, 2e12, nil }})
		if err != nil {
			t.Fatal(err)
		}
		guard := uploadGuard{tables: state.New(quiet), store: store, offloading: func() bool { return false }}
		if err := guard.admit("ann", gatewayquota.Upload{Bytes: 2e9}); (err == nil) != accepted {
			t.Errorf("2 GB with %d bytes free: %v", free, err)
		}
	}
}
