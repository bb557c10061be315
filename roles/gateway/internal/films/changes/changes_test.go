package changes_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/changes"
)

type limits map[cluster.User]int64

func (l limits) StorageLimit(u cluster.User) int64 { return l[u] }

func TestCommandChangesOnlyItsOwnersTopic(t *testing.T) {
	w, limit := handlertest.New(t), limits{}
	d := changes.New(w.System(), limit)
	document := func(path, data string) cluster.Command {
		return &files.PutDoc{User: "ann", Path: path, Data: []byte(data), Size: int64(len(data))}
	}
	setting := func(key string) cluster.Command {
		return &files.PutSettings{User: "ann", Settings: []files.Setting{{Key: key, Value: []byte("[1]")}}}
	}
	bobs := d.Versions("bob")
	for _, step := range []struct {
		command cluster.Command
		topic   string
	}{
		{document(".workshop/any/name.json", "1"), "films"},
		{document(".workshop/any/name.json", "2"), "films"},
		{document("workflows/Roof.json", "1"), "takes workflows"},
		{document("workflows/Roof.json", "22"), "workflows"},
		{setting("Comfy.Zoom"), ""},
		{setting(jobs.DismissedSetting), "failures"},
		{&files.PutInput{User: "ann", Place: files.PlaceOf(files.Input, "a.png"), Ref: w.Store([]byte("a")), Size: 1}, "uploads"},
	} {
		before := d.Versions("ann")
		w.Commit(step.command)
		for topic, version := range d.Versions("ann") {
			if changed := version != before[topic]; changed != strings.Contains(step.topic, topic) {
				t.Errorf("%+v: %s changed = %t", step.command, topic, changed)
			}
		}
	}
	before := d.Versions("ann")
	limit["ann"] = 1
	if d.Versions("ann")["takes"] == before["takes"] {
		t.Error("a new storage limit changed nothing")
	}
	if !maps.Equal(bobs, d.Versions("bob")) {
		t.Error("another user's versions changed")
	}
}
