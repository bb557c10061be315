package gateway_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
)

func TestAddToMyFilmKeepsOneCleanCreditedCopy(t *testing.T) {
	w := openClass(t)
	route := "/workshop/shared/" + w.share(bob, w.render(takeJob{}), `{"class":true,"workflow":true,"title":"../Rain"}`).ID
	var first, second struct {
		ID   string
		File files.Place
	}
	w.post(bob, route+"/add", "").want(t, 400)
	w.post(ann, route+"/add", "").want(t, 200).json(t, &first)
	if w.post(ann, route+"/add", "").want(t, 200).json(t, &second); second != first || len(w.readCut(ann).Sources) != 1 {
		t.Errorf("adding it twice gives %v and %v", first, second)
	}
	w.do(&state.SetDisk{User: cat, Bytes: 100})
	if refusal := w.post(cat, route+"/add", "").body; !strings.Contains(refusal, "storage") || len(w.readCut(cat).Sources) > 0 {
		t.Errorf("without space, the response is %s", refusal)
	}
	w.post(bob, route+"/withdraw", "").want(t, 200)
	w.post(eve, route+"/add", "").want(t, 404)
	content := w.get(ann, "/view?type=input&filename="+url.QueryEscape(first.File.Name)).want(t, 200).body
	if strings.Contains(first.File.Name+content, embedded) {
		t.Error("the copy has the take's file name or metadata")
	}
	w.putFrame("start.png", blankPNG(t, 1), lineage.Record{Upload: first.File.Name, UploadRef: w.put([]byte(content))})
	w.makeStill("Boat", loadNode("1", "start.png"), blankPNG(t, 2))
	w.post(ann, "/workshop/cut/add", idList(first.ID, w.cutSource("Boat.png"))).want(t, 200)
	page := strings.ReplaceAll(w.unzipped(ann, editingZIP)["Sources.html"], "<bdi>", "")
	if strings.Count(page, "Made and shared by "+string(bob)) != 2 {
		t.Errorf("Sources should credit the clip and the start image:\n%s", page)
	}
}
