package templates_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const roleClasses = `{
"PrimitiveString":{"input":{"required":{"value":["STRING"]}}},
"StringConcatenate":{"input":{"required":{"string_a":["STRING"],"string_b":["STRING"],"delimiter":["STRING"]}}},
"Multiline":{"input":{"required":{"value":["STRING",{"multiline":true}]}}},
"Song":{"input":{"required":{"caption":["STRING",{"multiline":true}],"lyrics":["STRING",{"multiline":true}]}}},
"ComfySwitchNode":{"input":{"required":{"switch":["BOOLEAN"],"on_true":["COMFY_MATCHTYPE_V3"],"on_false":["COMFY_MATCHTYPE_V3"]}}},
"References":{"input":{"required":{"ref_image":["IMAGE"]}}},
"Rewrite":{"input":{"required":{"source":["STRING"]}}},
"ConditioningConcat":{"input":{"required":{"conditioning_to":["CONDITIONING"],"conditioning_from":["CONDITIONING"]}}},
"CreateVideo":{"input":{"required":{"images":["IMAGE"],"fps":["FLOAT"]}}},
"LTXVPreprocess":{"input":{"required":{"image":["IMAGE"]}}},
"ImageBatch":{"input":{"required":{"image1":["IMAGE"],"image2":["IMAGE"]}}},
"LTXVAddGuide":{"input":{"required":{"image":["IMAGE"],"frame_idx":["INT"]}}},
"LTXVImgToVideoInplace":{"input":{"required":{"image":["IMAGE"]}}},`

// flowOf builds a workflow from nodes such as `1 Type "values" input<2 #Title`.
func flowOf(extra string, nodes []string) string {
	var list, links []string
	for _, spec := range nodes {
		spec, title, _ := strings.Cut(spec, " #")
		parts := strings.Fields(spec)
		var inputs, values []string
		for _, part := range parts[2:] {
			if name, from, linked := strings.Cut(part, "<"); linked {
				links = append(links, fmt.Sprintf("[%d,%s,0,%s,%d]", len(links)+1, from, parts[0], len(inputs)))
				inputs = append(inputs, fmt.Sprintf(`{"name":%q,"link":%d}`, name, len(links)))
			} else if name, label, labelled := strings.Cut(part, "="); labelled {
				inputs = append(inputs, fmt.Sprintf(`{"name":%q,"label":%q}`, name, strings.ReplaceAll(label, "_", " ")))
			} else {
				values = append(values, part)
			}
		}
		list = append(list, fmt.Sprintf(`{"id":%s,"type":%q,"title":%q,"inputs":[%s],"widgets_values":[%s]}`,
			parts[0], parts[1], title, strings.Join(inputs, ","), strings.Join(values, ",")))
	}
	return `{"nodes":[` + strings.Join(list, ",") + `],"links":[` + strings.Join(links, ",") + `],"extra":{` + extra + `}}`
}

func roleInfo(t *testing.T) *workflow.ObjectInfo {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(roleClasses + formClasses[1:]))
	if err != nil {
		t.Fatal(err)
	}
	return info
}

func rolesOf(t *testing.T, flow string, describe func(templates.Field) string) (described []string) {
	t.Helper()
	form, err := templates.FormOf([]byte(flow), roleInfo(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range form.Fields {
		if text := describe(f); text != "" {
			described = append(described, text)
		}
	}
	return described
}

func describePrompt(f templates.Field) string {
	if f.Role != templates.RolePrompt {
		return ""
	}
	return f.Label + "=" + f.Value
}

func TestTextTitledAsThePromptComesFirst(t *testing.T) {
	joined := func(a, b string) []string {
		return []string{`1 PrimitiveString "a" ` + a, `2 PrimitiveString "b" ` + b, `3 StringConcatenate "" "" "." string_a<1 string_b<2`, `4 CLIPTextEncode "" text<3`}
	}
	const both = `"linearData":{"inputs":[[1,"value"],[2,"value"]]}`
	for _, c := range []struct {
		nodes       []string
		extra, want string
	}{
		{joined("#Style", "#Prompt"), "", "Prompt=b, Style=a"},
		{joined("#Style prompt", "#Action"), "", "Action=b, Style prompt=a"},
		{joined("#Trigger words", ""), "", "Prompt=b, Trigger words=a"},
		{joined("", "#Prompt"), "", "Prompt=b, Prompt 2=a"},
		{joined("#Scene", "#Positive prompt"), "", "Positive prompt=b, Scene=a"},
		{joined("#Look", "#Camera"), "", "Camera=b, Look=a"},
		{joined("value=Prompt #Style", "value=Prompt #Shot"), "", "Shot=b, Style=a"}, // copies of a template's node
		{joined("value=Suffix", "value=What_happens"), "", "What happens=b, Suffix=a"},
		{joined("#Style", "#Prompt"), both, "Prompt=b, Style=a"},
		{joined("value=Prompt #Style", "value=Prompt #Shot"), both, "Shot=b, Style=a"},
		{joined("#Style", "#Prompt"), `"linearData":{"inputs":[[1,"value"]]}`, "Prompt=b, Style=a"},
		{[]string{`3 StringConcatenate "a" "b" "."`, `4 CLIPTextEncode "" text<3`}, "", "String a=a, String b=b"},
		{[]string{`4 CLIPTextEncode "a" #Style`}, "", "Prompt=a"},
		{[]string{
			`1 CLIPTextEncode "a" #Style`, `2 PrimitiveString "b" #Action`, `3 Rewrite "" source<2`, `5 CLIPTextEncode "" text<3`,
			`4 ConditioningConcat conditioning_to<1 conditioning_from<5`,
		}, "", "Action=b, Style=a"},
	} {
		flow := flowOf(c.extra, append(c.nodes, `8 KSampler 1 "fixed" 8 positive<4`, `9 SaveVideo "mp4" video<8`))
		if got := strings.Join(rolesOf(t, flow, describePrompt), ", "); got != c.want {
			t.Errorf("%q %s: got %q, want %q", c.nodes, c.extra, got, c.want)
		}
	}
}

func TestVideosPromptPrecedesThatOfItsStill(t *testing.T) {
	flow := flowOf("", []string{
		`1 CLIPTextEncode "still"`, `2 KSampler 1 "fixed" 8 positive<1`, `3 SaveImage images<2`, `4 CLIPTextEncode "motion"`,
		`5 ToVideo 64 64 49 start_image<2`, `6 KSampler 1 "fixed" 8 positive<4 latent_image<5`, `7 CreateVideo 24 images<6`, `9 SaveVideo "mp4" video<7`,
	})
	if got := strings.Join(rolesOf(t, flow, describePrompt), ", "); got != "Prompt=motion, Prompt 2=still" {
		t.Errorf("got %q", got)
	}
}

func TestPromptsOfASubgraphAreNamedByTheirNodes(t *testing.T) {
	flow := strings.NewReplacer(
		`{"id":20,`, `{"id":25,"type":"ConditioningConcat","inputs":[{"name":"conditioning_to","link":18},{"name":"conditioning_from","link":19}]},{"id":20,"title":"Action",`,
		`{"id":21,`, `{"id":21,"title":"Style",`, `{"name":"positive","link":18},{"name":"negative","link":19}`, `{"name":"positive","link":22}`,
		`[18,20,0,24,1],[19,21,0,24,2]`, `[18,20,0,25,0],[19,21,0,25,1],[22,25,0,24,1]`).Replace(shot)
	if got := strings.Join(rolesOf(t, flow, describePrompt), ", "); got != "Action=rain, Style=blurry" {
		t.Errorf("got %q", got)
	}
}

func TestFirstAndLastFramesAreReadFromTheGraph(t *testing.T) {
	const a, b = `1 LoadImage "a"`, `2 LoadImage "b"`
	for _, c := range []struct {
		nodes []string
		want  string
	}{
		{[]string{a, b, `3 LTXVAddGuide -1 image<1`, `7 LTXVAddGuide 0 image<2 latent<3`}, "a end_image End image, b start_image Start image"},
		{[]string{a, `7 LTXVAddGuide -1 image<1`}, "a end_image End image"},
		{[]string{a + ` image=Start_image #First frame`, `7 LTXVAddGuide -1 image<1`}, "a end_image End image"},
		{[]string{a, `7 LTXVAddGuide 24 image<1`}, "a image Image at frame 24"},
		{[]string{a, `7 LTXVAddGuide -24 image<1`}, "a image Image at frame -24"},
		{[]string{a, `3 ToVideo 64 64 49`, `7 LTXVAddGuide 48 image<1 latent<3`}, "a end_image End image"},
		{[]string{a, `3 Rewrite "x"`, `7 LTXVAddGuide 0 image<1 frame_idx<3`}, "a image Image"},
		{[]string{a, `3 PrimitiveInt -1`, `4 LTXVPreprocess image<1`, `7 LTXVAddGuide 0 image<4 frame_idx<3`}, "a end_image End image"},
		{[]string{a, b, `3 LTXVPreprocess image<2`, `4 LTXVImgToVideoInplace image<3`, `7 LTXVAddGuide -1 image<1 latent<4`}, "a end_image End image, b start_image Start image"},
		{[]string{a, `7 ToVideo 64 64 49 end_image<1 start_image<1`}, "a start_image Start image"}, // a loop
		{[]string{a, b, `3 ToVideo 64 64 49 start_image<2 end_image<1`, `7 ToVideo 64 64 49 start_image<1 latent<3`}, "a image Image, b start_image Start image"},
		{[]string{a, b, `3 ImageBatch image1<1 image2<2`, `7 ToVideo 64 64 49 start_image<3 end_image<3`}, "a image Image, b image Image"},
		{[]string{a + " #Last frame", b + " #First frame", `3 ImageBatch image1<2 image2<1`, `7 ToVideo 64 64 49 start_image<3 end_image<3`}, "a end_image End image, b start_image Start image"},
	} {
		nodes := append(c.nodes, `8 KSampler 1 "fixed" 8 latent_image<7 positive<7`, `9 SaveVideo "mp4" video<8`)
		for range 2 {
			slices.Reverse(nodes)
			got := rolesOf(t, flowOf("", nodes), func(f templates.Field) string {
				if !f.Kind.IsFile() {
					return ""
				}
				return fmt.Sprint(f.Value, " ", f.Role, " ", strings.Replace(f.Label, "Image 2", "Image", 1))
			})
			if slices.Sort(got); strings.Join(got, ", ") != c.want {
				t.Errorf("%q: got %q, want %q", nodes, got, c.want)
			}
		}
	}
}

func TestNoSampleTextIsHidden(t *testing.T) {
	// beside gives a second text to a node that no fact is read from.
	beside := func(text string) []string {
		return []string{`1 Multiline ` + text, `2 Rewrite "" source<1`, `4 CLIPTextEncode "rain"`, `8 KSampler 1 "fixed" 8 positive<4 latent_image<2`}
	}
	for _, c := range []struct {
		nodes []string
		want  string
	}{
		{[]string{`4 Song "pop" "la"`, `8 KSampler 1 "fixed" 8 positive<4`}, "Caption=pop, Lyrics=la"},
		{[]string{`1 Multiline "house" #User input`, `2 Rewrite "" source<1`, `4 CLIPTextEncode "" text<2`, `8 KSampler 1 "fixed" 8 positive<4`}, "Prompt=house"},
		{beside(`"dance" #Pose prompt`), "Prompt=rain, Pose prompt=dance"},
		{beside(`"" #Pose`), "Prompt=rain"},
		{beside(`"obey" #System prompt`), "Prompt=rain"},
		{beside(`"a*2" #Expression`), "Prompt=rain"},
		{beside(`"` + strings.Repeat("a", 2001) + `"`), "Prompt=rain"},
	} {
		flow := flowOf("", append(c.nodes, `9 SaveVideo "mp4" video<8`))
		if got := strings.Join(rolesOf(t, flow, describePrompt), ", "); got != c.want {
			t.Errorf("%.80q: got %q, want %q", c.nodes, got, c.want)
		}
	}
}

// switched has a size and a seed that only count while its switch is on.
func switched(on bool) string {
	return flowOf("", []string{
		`1 ToVideo 64 64 49`, `2 KSampler 1 "fixed" 8 latent_image<1`, `3 Song "pop" "la"`,
		fmt.Sprintf(`4 ComfySwitchNode %t on_true<2 on_false<3`, on), `8 KSampler 2 "fixed" 8 positive<3 latent_image<4`, `9 SaveVideo "mp4" video<8`,
	})
}

func describeField(f templates.Field) string { return fmt.Sprint(f.Node, " ", f.Label, " ", f.Role) }

func TestFieldsThatAreSwitchedOffAreLeftOut(t *testing.T) {
	if got := strings.Join(rolesOf(t, switched(false), describeField), ", "); got != "3 Caption prompt, 3 Lyrics prompt, 8 Seed seed" {
		t.Errorf("with the switch off: %s", got)
	}
	if got := rolesOf(t, switched(true), describeField); !slices.Contains(got, "1 Width width") {
		t.Errorf("with the switch on: %q", got)
	}
}

func TestFormEditedInAnEarlierReleaseIsUnchanged(t *testing.T) {
	flow := strings.Replace(switched(false), `"type":"Song","title":""`, `"type":"Song","title":"Song"`, 1)
	l := newLibrary(t, map[string]string{"shot.json": flow})
	set := l.do(&classroom.SetTemplateForm{Name: "shot", Form: classroom.TemplateForm{
		Version: l.live.Refresh().ByName["shot.json"].Version(),
		Fields: []classroom.FormField{
			{Node: "3", Widget: "caption", Label: "Genre", Purpose: "text Song"},
			{Node: "1", Widget: "width", Label: "Width", Purpose: "integer width"},
		},
	}})
	replaced := l.do(put("shot", strings.Replace(flow, "pop", "jazz", 1), true))
	for _, set := range []*templates.Set{set, replaced} {
		form, err := set.Form("shot.json", roleInfo(t))
		if err != nil || len(form.Fields) != 2 || describeField(form.Fields[0]) != "3 Genre " || describeField(form.Fields[1]) != "1 Width width" {
			t.Errorf("got %+v, %v", form.Fields, err)
		}
	}
}

func TestOnlyATemplateThatCombinesImagesGetsItsOwnSize(t *testing.T) {
	const a, b, both = `1 LoadImage "a"`, `2 LoadImage "b"`, `3 ImageBatch image1<1 image2<2`
	for _, c := range []struct {
		name, extra string
		nodes       []string
		edited      bool
		want        bool
	}{
		{name: "two images", nodes: []string{a, b, both}, want: true},
		{name: "one image", nodes: []string{a, `3 LTXVPreprocess image<1`}},
		{name: "edited form", nodes: []string{a, b, both}, edited: true},
		{name: "author's form", nodes: []string{a, b, both}, extra: `"linearData":{"inputs":[[1,"image"],[2,"image"]]}`},
	} {
		l := newLibrary(t, map[string]string{"shot.json": flowOf(c.extra, append(c.nodes,
			`4 References ref_image<3`, `5 ToVideo 64 64 1`, `6 ComfySwitchNode false on_true<5 on_false<4`,
			`8 KSampler 1 "fixed" 8 positive<4 latent_image<6`, `9 SaveImage images<8`))})
		set, info := l.live.Refresh(), roleInfo(t)
		if c.edited {
			set = l.do(&classroom.SetTemplateForm{Name: "shot", Form: classroom.TemplateForm{
				Version: set.ByName["shot.json"].Version(),
				Fields:  []classroom.FormField{{Node: "5", Widget: "width", Label: "Width", Purpose: "integer width"}},
			}})
		}
		form, err := set.Form("shot.json", info)
		if err != nil {
			t.Fatal(err)
		}
		served := set.Served("shot.json", info)
		flow, form := templates.WithOwnSize(served, form, info)
		hasHeight := slices.ContainsFunc(form.Fields, func(f templates.Field) bool { return f.Role == templates.RoleHeight })
		if changed := !slices.Equal(flow, served); changed != c.want || hasHeight != c.want {
			t.Errorf("%s: the workflow changed: %t, and the form has a height: %t", c.name, changed, hasHeight)
		}
	}
}

func TestReferenceIsNotDescribedLikeAStartImage(t *testing.T) {
	for node, want := range map[string]string{
		`7 ToVideo 64 64 49 start_image<1`: "Video from an image",
		`7 References ref_image<1`:         "Video from a reference image",
	} {
		set, err := templates.Single([]byte(flowOf("", []string{`1 LoadImage "a"`, node, `9 SaveVideo "mp4" video<7`})))
		if err != nil {
			t.Fatal(err)
		}
		if got := set.Purpose(nil, templates.SingleName, roleInfo(t)); got != want {
			t.Errorf("%s: got %q, want %q", node, got, want)
		}
	}
}
