package gateway_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// referencesTemplate gives two samples to a positive and a negative encoder.
const referencesTemplate = `{"version":0.4,"nodes":[
{"id":1,"type":"LoadImage","outputs":[{"type":"IMAGE","links":[1,3]}],"widgets_values":["first.png","image"]},
{"id":2,"type":"LoadImage","outputs":[{"type":"IMAGE","links":[2,4]}],"widgets_values":["second.png","image"]},
{"id":3,"type":"Encode","inputs":[{"name":"refs.image_0","type":"IMAGE","link":1},{"name":"refs.image_1","type":"IMAGE","link":2}],"outputs":[{"type":"CONDITIONING","links":[5]}],"widgets_values":[]},
{"id":4,"type":"Encode","inputs":[{"name":"refs.image_0","type":"IMAGE","link":3},{"name":"refs.image_1","type":"IMAGE","link":4}],"outputs":[{"type":"CONDITIONING","links":[6]}],"widgets_values":[]},
{"id":5,"type":"Sample","inputs":[{"name":"positive","type":"CONDITIONING","link":5},{"name":"negative","type":"CONDITIONING","link":6}],"outputs":[{"type":"IMAGE","links":[7]}],"widgets_values":[1,"fixed"]},
{"id":9,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":7}],"widgets_values":["shot"]}],
"links":[[1,1,0,3,0,"IMAGE"],[2,2,0,3,1,"IMAGE"],[3,1,0,4,0,"IMAGE"],[4,2,0,4,1,"IMAGE"],[5,3,0,5,0,"CONDITIONING"],[6,4,0,5,1,"CONDITIONING"],[7,5,0,9,0,"IMAGE"]]}`

func openWithReferences(t *testing.T) deskWorld {
	w := openDesk(t, func(c *gateway.Config) {
		c.Replica = asks{hear: func() {}} // The instructor's forms need one.
		if err := os.WriteFile(filepath.Join(c.TemplateDir(), "own.json"), []byte(referencesTemplate), 0o600); err != nil {
			t.Fatal(err)
		}
	})
	for _, name := range []string{"a", "b", "c"} {
		w.upload(bob, "/upload/image", part{"image", name, "image " + name}).want(t, 200)
	}
	return w
}

// fileValues returns a request's values, given each one's node, widget and file.
func fileValues(values ...string) string {
	for i, v := range values {
		parts := strings.Split(v, " ")
		values[i] = fmt.Sprintf(`{"node":%q,"widget":%q,"value":%q}`, parts[0], parts[1], parts[2])
	}
	return `,"allow_repeat":true,"values":[` + strings.Join(values, ",") + `]`
}

// wantFiles checks a form's images. An optional one ends in "?", and an offer begins with "+".
func (w deskWorld) wantFiles(query, want string) {
	w.t.Helper()
	var form struct {
		Fields, Others, Offers []templates.Field
		Declined               string
	}
	w.get(bob, "/workshop/new?"+query).want(w.t, 200).json(w.t, &form)
	var got []string
	for _, f := range append(form.Fields, form.Others...) {
		if f.Kind.IsFile() {
			got = append(got, f.Label+"="+f.Value+map[bool]string{true: "?"}[f.Optional])
		}
	}
	for _, f := range form.Offers {
		got = append(got, "+"+f.Label)
	}
	if form.Declined+strings.Join(got, ", ") != want {
		w.t.Errorf("%s has %q (%s), want %s", query, got, form.Declined, want)
	}
}

// wantReferences checks the files that both encoders of a job get, and that it loads no others.
func (w deskWorld) wantReferences(job, want string) {
	w.t.Helper()
	inputs := w.inputs(job)
	req, _ := comfy.UnpackRequest(w.job(bob, job).Body) // inputs has checked both.
	nodes, _ := saved.ExactPrompt(comfy.Workflow(req.ExtraData), w.gw.Classes())
	var sent map[string]saved.Node
	if err := json.Unmarshal(req.Prompt, &sent); err != nil || len(sent) != len(nodes) {
		w.t.Errorf("the prompt has %d nodes, and the workflow %d (%v)", len(sent), len(nodes), err)
	}
	for _, encoder := range []string{"3", "4"} {
		var got []string
		for i := range 4 {
			name := fmt.Sprint("refs.image_", i)
			link := workflow.ParseLink(sent[encoder].Inputs[name])
			if link != nil {
				got = append(got, fmt.Sprint(i, inputs[link.Node+".image"]))
			}
			if !reflect.DeepEqual(link, workflow.ParseLink(nodes[encoder].Inputs[name])) {
				w.t.Errorf("the workflow links %s differently", name)
			}
		}
		if strings.Join(got, " ") != want || len(w.job(bob, job).Inputs) != len(got) || inputs["has workflow"] != "true" {
			w.t.Errorf("encoder %s gets %q, want %s, in %v", encoder, got, want, inputs)
		}
	}
}

func TestReferencesAreAddedAndRemoved(t *testing.T) {
	w := openWithReferences(t)
	w.wantFiles("template=own", "Image=, Image 2=?, +Image 3, +Image 4")
	if list := w.get(bob, "/workshop/new/templates").want(t, 200).body; strings.Contains(list, `["image","image"]`) {
		t.Errorf("an optional file counts as an input: %s", list)
	}
	w.refused(400, `"template":"own"`+fileValues("2 image b"), "Choose an image for Image ")
	w.refused(400, `"template":"own"`+fileValues("1 image a", "3 refs.image_2 gone"), "from your uploads")

	three := w.create(200, `"template":"own"`+fileValues("1 image a", "2 image b", "3 refs.image_2 c")).Jobs[0]
	w.wantReferences(three, "0a 1b 2c")
	take := w.finish(three).ID
	w.wantFiles("take="+take, "Image=a, Image 2=b?, Image 3=c?, +Image 4")

	two := w.create(200, `"take":"`+take+`"`+fileValues("2 image ")).Jobs[0]
	w.wantReferences(two, "0a 1c")
	take = w.finish(two).ID
	w.wantFiles("take="+take, "Image=a, Image 2=c?, +Image 3, +Image 4")
	four := w.create(200, `"take":"`+take+`"`+fileValues("3 refs.image_2 b", "3 refs.image_3 still.png")).Jobs[0]
	w.wantReferences(four, "0a 1c 2b 3still.png")

	for i, job := range w.create(200, `"template":"own","vary":{"node":"2","widget":"image","values":["b","c"]}`+fileValues("1 image a")).Jobs {
		w.wantReferences(job, "0a 1"+[]string{"b", "c"}[i])
	}
	w.wantFiles("template=own", "Image=, Image 2=?, +Image 3, +Image 4")
}

func TestSavedCopyOfATakeWithoutItsSampleWorksOnFilm(t *testing.T) {
	w := openWithReferences(t)
	one := w.create(200, `"template":"own"`+fileValues("1 image a")).Jobs[0]
	w.wantReferences(one, "0a")
	req, err := comfy.UnpackRequest(w.job(bob, one).Body)
	if err != nil {
		t.Fatal(err)
	}
	w.post(bob, "/userdata/workflows%2FMine.json", string(comfy.Workflow(req.ExtraData))).want(t, 200)
	w.wantFiles("template=workflows/Mine.json", "Image=a, +Image 2, +Image 3, +Image 4")
	w.wantReferences(w.create(200, `"template":"workflows/Mine.json"`+fileValues("3 refs.image_3 c")).Jobs[0], "0a 1c")
}

func TestSavedWorkflowOnlyLeavesOutSamples(t *testing.T) {
	w := openWithReferences(t)
	w.post(bob, "/userdata/workflows%2FCopy.json", referencesTemplate).want(t, 200)
	w.wantReferences(w.create(200, `"template":"workflows/Copy.json"`+fileValues("1 image a")).Jobs[0], "0a")

	w.post(bob, "/userdata/workflows%2FMine.json", strings.NewReplacer("first.png", "a", "second.png", "deleted.png").Replace(referencesTemplate)).want(t, 200)
	w.wantFiles("template=workflows/Mine.json", "Image=a, Image 2=, +Image 3, +Image 4")
	w.refused(400, `"template":"workflows/Mine.json"`, "Choose an image for")
}

func TestEditedFormHasOptionalFilesOnlyIfItListsThem(t *testing.T) {
	w := openWithReferences(t)
	edit := func(fields ...classroom.FormField) {
		w.do(&classroom.SetTemplateForm{Name: "own", Form: classroom.TemplateForm{Version: templates.Checksum([]byte(referencesTemplate)), Fields: fields}})
		w.until("the form is edited", func() bool {
			body := w.get(bob, "/workshop/new?template=own").body
			return strings.Contains(body, "Person") && strings.Contains(body, "offers") == (len(fields) > 2)
		})
	}
	fields := []classroom.FormField{{Node: "1", Widget: "image", Label: "Person"}, {Node: "2", Widget: "image", Label: "Place"}}
	edit(fields...)
	w.wantFiles("template=own", "Person=, Place=")
	w.refused(400, `"template":"own"`+fileValues("1 image a"), "Choose an image for Place")
	take := w.finish(w.create(200, `"template":"own"`+fileValues("1 image a", "2 image b")).Jobs[0]).ID
	w.wantFiles("take="+take, "Image=a, Image 2=b")

	edit(append(fields, classroom.FormField{Node: "3", Widget: "refs.image_1", Label: "Optional images"})...)
	w.wantFiles("template=own", "Person=, Image 2: Place=?, +Image 3, +Image 4")

	edit(append(fields, classroom.FormField{Node: "3", Widget: "refs.image_1", Label: "Prop"})...)
	w.until("the offer is renamed", func() bool { return strings.Contains(w.get(bob, "/workshop/new?template=own").body, "Prop") })
	w.wantFiles("template=own", "Person=, Image 2: Place=?, +Image 3: Prop, +Image 4: Prop")
	take = w.finish(w.create(200, `"template":"own"`+fileValues("1 image a", "2 image b", "3 refs.image_2 c")).Jobs[0]).ID
	w.wantFiles("take="+take, "Image=a, Image 2: Prop=b?, Image 3: Prop=c?, +Image 4: Prop")
}
