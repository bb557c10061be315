package gateway_test

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestDownloadAllHasEveryFilm(t *testing.T) {
	w, c := withCut(t, options{})
	w.editFilm(ann, "", map[string]any{"title": "Rain"})
	var second struct{ ID string }
	w.post(ann, "/workshop/films", `{"title":"rain"}`).want(t, 200).json(t, &second)
	w.editFilm(ann, "/shots?film="+second.ID, map[string]any{"shots": []map[string]any{
		{"title": "=Door", "prompt": "=1+1\n\n- It opens; \"slowly\""}, {"title": "010", "aside": true}, {"prompt": "A boat"},
	}})
	w.post(ann, "/workshop/cut/add?film="+second.ID, idList(c.ids()[1])).want(t, 200)
	w.putUpload("face.png", blankPNG(t, 1))
	w.editFilm(ann, "/references", map[string]any{"value": "face.png", "name": "Keeper"})

	home := w.carried(ann, "")
	for folder, clips := range map[string]int{"Films/Rain/": 2, "Films/rain (2)/": 1} {
		links := regexp.MustCompile(`"target_url": "(.*)"`).FindAllStringSubmatch(home[folder+"Cut.otio"], -1)
		if len(links) < clips || strings.Count(home[folder+"Cut.edl"], "FROM CLIP NAME") != clips {
			t.Errorf("%s should have a cut of %d clips, and links to %q", folder, clips, links)
		}
		for _, link := range links {
			if home[path.Join(folder, link[1])] == "" {
				t.Errorf("the cut in %s links to %s, which is missing", folder, link[1])
			}
		}
	}
	if !strings.Contains(home["References.csv"], "Keeper,ComfyUI/input/face.png") || !strings.HasSuffix(home["Takes.csv"], ",Rain,1,\n") {
		t.Errorf("the references are %q, and the takes %q", home["References.csv"], home["Takes.csv"])
	}
	list := home["Films/rain (2)/Shots.csv"]
	f := w.planShots(bob, list)
	if f.titles() != "=Door | 010 | A boat" || f.Shots[0].Prompt != "=1+1\n\n- It opens; \"slowly\"" || !f.Shots[1].Aside {
		t.Errorf("%q is read back as %+v", list, f.Shots)
	}
	if again := w.carried(bob, "")["Films/Untitled film/Shots.csv"]; again != list {
		t.Errorf("%q is exported again as %q", list, again)
	}
}

func TestSourcesNameATitleCard(t *testing.T) {
	w, _ := withFinishedCut(t)
	if page := w.carried(ann, "")["Sources.html"]; !strings.Contains(page, "A title card, made on") || strings.Contains(page, "An upload.") {
		t.Errorf("Sources is %s", page)
	}
}

func TestDownloadAllHasEachLatentOnce(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	f.renderInFull(f.newShot(nil), false)
	f.runAll()
	f.newShot(nil)
	var folders []string
	for name := range f.carried(ann, "") {
		if path.Ext(name) == ".latent" {
			folders = append(folders, path.Dir(name))
		}
	}
	if slices.Sort(folders); !slices.Equal(folders, []string{"ComfyUI/output", "Takes/Shot 1"}) {
		t.Errorf("the latents of a rendered draft and another draft are in %q", folders)
	}
}
