package saved_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/saved"
)

const withPageNodes = `{"nodes":[
	{"id":1,"type":"Noise","widgets_values":[7,"fixed"]},
	{"id":2,"type":"SetNode","inputs":[{"name":"NOISE","type":"NOISE","link":1}],"widgets_values":["noise"]},
	{"id":3,"type":"GetNode","widgets_values":["noise"]},
	{"id":4,"type":"Reroute (rgthree)","inputs":[{"type":"*","link":2}]},
	{"id":5,"type":"Save","inputs":[{"name":"got","link":3},{"name":"passed","link":4},{"name":"unset","link":5}]},
	{"id":6,"type":"GetNode","widgets_values":["never set"]},
	{"id":7,"type":"Bookmark (rgthree)","widgets_values":["1",1]},
	{"id":8,"type":"Fast Muter (rgthree)","inputs":[{"name":"","link":6}]},
	{"id":9,"type":"PageMark","inputs":[],"outputs":[],"properties":{}},
	{"id":10,"type":"NotInstalled","properties":{"Node name for S&R":"NotInstalled"}},
	{"id":11,"type":"sub"}],
	"links":[[1,1,0,2,0],[2,3,0,4,0],[3,4,0,5,0],[4,2,0,5,1],[5,6,0,5,2],[6,1,0,8,0]],
	"definitions":{"subgraphs":[{"id":"sub","links":[[1,1,0,2,0]],
		"nodes":[{"id":1,"type":"GetNode","widgets_values":["noise"]},{"id":2,"type":"Save","inputs":[{"name":"got","link":1}]}]}]}}`

func TestPageOnlyNodesAreSkippedOrFollowed(t *testing.T) {
	const want = `{"1":{"class_type":"Noise","inputs":{"seed":7}},"10":{"class_type":"NotInstalled","inputs":{}},` +
		`"11:2":{"class_type":"Save","inputs":{"got":["1",0]}},"5":{"class_type":"Save","inputs":{"got":["1",0],"passed":["1",0]}}}`
	if got := promptOf(t, []byte(withPageNodes), videoClasses()); got != want {
		t.Errorf("got %s", got)
	}
	loop := strings.Replace(withPageNodes, "[1,1,0,2,0]", "[1,3,0,2,0]", 1)
	if _, err := saved.Prompt([]byte(loop), videoClasses()); err == nil {
		t.Error("a Set node that is fed by its own Get node is accepted")
	}
}
