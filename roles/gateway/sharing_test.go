package gateway_test

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	sharedtakes "github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// embedded is in the metadata of the files that ComfyUI saved for the tests of package scrub.
const embedded = "CANARY"

// staff is the world's instructor in their own workspace.
const staff = ann

func (w *world) share(u cluster.User, take, request string) (out sharedtakes.View) {
	w.t.Helper()
	w.post(u, "/workshop/takes/"+take+"/share", request).want(w.t, 200).json(w.t, &out)
	return out
}

func (w *world) comment(u cluster.User, share, request string) []sharedtakes.Comment {
	w.t.Helper()
	var out sharedtakes.Comments
	w.post(u, "/workshop/shared/"+share+"/comments", request).want(w.t, 200).json(w.t, &out)
	return out.Comments
}

func (w *world) shares(u cluster.User) (out struct{ Shares, Mine []sharedtakes.View }) {
	w.t.Helper()
	w.get(u, "/workshop/shared").want(w.t, 200).json(w.t, &out)
	return out
}

func savedByComfyUI(t testing.TB, name string) string {
	t.Helper()
	raw, err := os.ReadFile("internal/media/scrub/testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func openClass(t *testing.T) *world {
	t.Helper()
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	for _, u := range []cluster.User{cat, eve} {
		w.do(&people.Put{Name: u, Hash: hashOf(right + " of " + string(u))})
	}
	return w
}

// takeJob describes a take of bob's. Empty fields get defaults that contain embedded.
type takeJob struct {
	name, content, prompt, flow string
	proxies                     files.Proxies
}

// render runs a job for bob and returns the ID of its take.
func (w *world) render(j takeJob) string {
	w.t.Helper()
	if j.name == "" {
		j.name, j.content = embedded+".mp4", savedByComfyUI(w.t, "video.mp4")
	}
	if j.prompt == "" {
		j.prompt = `{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7}},"2":{"class_type":"Seeded","inputs":{"image":["1",0],"seed":8675309}},"9":{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":"` + embedded + `"}}}`
	}
	if j.flow == "" {
		j.flow = `{"id":"flow","nodes":[{"type":"Note","widgets_values":["` + embedded + `"]}]}`
	}
	id := "job-" + canary()
	w.post(bob, "/prompt", `{"prompt_id":"`+id+`","prompt":`+j.prompt+`,"extra_data":{"workshop":{"name":"`+embedded+`"},"extra_pnginfo":{"workflow":`+j.flow+`}}}`).want(w.t, 200)
	s := w.assign(bob, id).begin()
	output := files.NewOutput{Item: "9/images/0", Area: files.Output, Name: j.name, Ref: w.put([]byte(j.content)), Size: int64(len(j.content))}
	w.do(&files.PutOutputs{User: bob, Prompt: id, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{output}})
	if output.Proxies = j.proxies; j.proxies.Poster != "" {
		w.do(&files.PutOutputs{User: bob, Prompt: id, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{output}})
	}
	s.done(j.name)
	for _, take := range w.takes(bob) {
		if take.Job == id {
			return take.ID
		}
	}
	w.t.Fatal("the job made no take")
	return ""
}

func (w *world) taggedProxies() files.Proxies {
	return files.Proxies{Poster: w.put([]byte(savedByComfyUI(w.t, "comment.jpg"))), Proxy: w.put([]byte(savedByComfyUI(w.t, "video.mp4"))), Millis: 250}
}

// shareRequests returns a valid request for every route of a share, so a route that is added later is covered too.
func (w *world) shareRequests(share, comment string) (out []ask) {
	for _, route := range w.gw.Routes() {
		method, pattern, _ := strings.Cut(route, " ")
		if !strings.Contains(pattern, "{share}") {
			continue
		}
		q := ask{method: method, target: strings.NewReplacer("{share}", share, "{comment}", comment).Replace(pattern)}
		if method == "POST" {
			q.body = `{"text":"hello","comment":"` + comment + `"}`
		}
		out = append(out, q)
		if strings.HasSuffix(pattern, "/media") {
			for _, variant := range []string{"play", "proxy", "poster", "small"} {
				out = append(out, ask{method: method, target: q.target + "?" + variant + "=1"})
			}
		}
	}
	return out
}

// wantHidden checks that every route answers u exactly as it does for a share that never existed.
func (w *world) wantHidden(u cluster.User, share, comment string) {
	w.t.Helper()
	before, absent := w.log.commits(), w.shareRequests("999999", comment)
	for i, q := range w.shareRequests(share, comment) {
		q.user, absent[i].user = u, u
		got, want := w.ask(q), w.ask(absent[i])
		if got.status != 404 || varying.ReplaceAllString(got.body, "") != varying.ReplaceAllString(want.body, "") {
			w.t.Errorf("%s %s as %s: %d %.200s", q.method, q.target, u, got.status, got.body)
		}
	}
	if listed := w.shares(u).Shares; len(listed) > 0 || w.log.commits() != before {
		w.t.Errorf("%s lists %+v and made %d changes", u, listed, w.log.commits()-before)
	}
}

func TestOnlyItsAudienceReachesAShare(t *testing.T) {
	w := openClass(t)
	take := w.render(takeJob{proxies: w.taggedProxies()})
	w.wantHidden(cat, take, "1")
	w.post(cat, "/workshop/takes/"+take+"/share", `{"class":true}`).want(t, 404)

	id := w.share(bob, take, `{"people":["`+string(cat)+`"],"workflow":true}`).ID
	comment := w.comment(cat, id, `{"text":"between us"}`)[0].ID
	w.wantHidden(eve, id, comment)
	w.wantHidden(staff, id, comment)
	w.post(cat, "/workshop/shared/"+id+"/withdraw", "").want(t, 403)
	for _, u := range []cluster.User{bob, cat} {
		look := w.look(u, signin.Identity{})
		for _, q := range append(w.shareRequests(id, comment), ask{target: "/workshop/shared"}, ask{target: "/workshop/class"}, ask{target: "/workshop/takes/home.zip"}) {
			q.target = look + q.target
			if a := w.ask(q); a.status < 400 && strings.Contains(q.target, "/shared/") || strings.Contains(readable(t, a), "between us") {
				t.Errorf("viewing %s's workspace: %s %s gives %d", u, q.method, q.target, a.status)
			}
		}
	}

	for name, withdraw := range map[string]func(){
		"withdrawn":                   func() { w.post(bob, "/workshop/shared/"+id+"/withdraw", "").want(t, 200) },
		"withdrawn by the instructor": func() { w.post(staff, "/workshop/shared/"+id+"/withdraw", "").want(t, 200) },
		"deleted and restored": func() {
			w.post(bob, "/workshop/takes/remove", `{"ids":["`+take+`"]}`).want(t, 200)
			w.wantHidden(bob, id, comment)
			w.post(bob, "/workshop/takes/restore", `{"ids":["`+take+`"]}`).want(t, 200)
		},
		"owner removed": func() {
			w.do(&people.Remove{Name: bob}, &people.Put{Name: bob, Hash: hashOf(right + " of " + string(bob))})
		},
	} {
		t.Log(name)
		w.share(bob, take, `{"class":true,"workflow":true}`)
		poster := w.get(cat, "/workshop/shared/"+id+"/media?poster=1").want(t, 200)
		withdraw()
		w.wantHidden(cat, id, comment)
		w.wantHidden(staff, id, comment)
		w.ask(ask{user: cat, target: "/workshop/shared/" + id + "/media?poster=1", header: []string{"If-None-Match: " + poster.header.Get("ETag")}}).want(t, 404)
	}
}

func TestShareWithoutWorkflowRevealsNothingOfIt(t *testing.T) {
	w := openClass(t)
	take := w.render(takeJob{proxies: w.taggedProxies()})
	w.post(bob, "/workshop/takes/note", `{"id":"`+take+`","note":"`+embedded+`"}`).want(t, 200)
	id := w.share(bob, take, `{"class":true}`).ID
	for _, q := range append(w.shareRequests(id, "0"), ask{method: "GET", target: "/workshop/shared"}) {
		q.user = cat
		a := w.ask(q)
		if text := fmt.Sprint(a.header, a.body); strings.Contains(text, embedded) || strings.Contains(text, "8675309") || strings.Contains(text, "class_type") {
			t.Errorf("%s %s reveals the workflow", q.method, q.target)
		}
		if caching := a.header.Get("Cache-Control"); q.method == "GET" && (a.status != 200 || caching != "no-store" && caching != "private, no-cache") {
			t.Errorf("GET %s: %d, Cache-Control %q", q.target, a.status, caching)
		}
	}
	w.post(cat, "/workshop/shared/"+id+"/copy", "").want(t, 404)

	at := "/workshop/shared/" + id + "/media?play=1"
	whole := w.get(cat, at).body
	if strings.Index(whole, "moov") > strings.Index(whole, "mdat") {
		t.Error("the index is not at the front")
	}
	if part := w.ask(ask{user: cat, target: at, header: []string{"Range: bytes=700-2099"}}).want(t, 206); part.body != whole[700:2100] {
		t.Error("a range differs from the whole")
	}
}

func TestFilesThatCannotBeCleanedFailClosed(t *testing.T) {
	w := openClass(t)
	for _, name := range []string{"mesh.glb", "corrupt.png"} {
		take := w.render(takeJob{name: name, content: embedded + " is in this file"})
		w.post(bob, "/workshop/takes/"+take+"/share", `{"class":true}`).want(t, 400)
		id := w.share(bob, take, fmt.Sprintf(`{"class":true,"workflow":true,"allow_uncleaned":%t}`, name != "mesh.glb")).ID
		w.get(cat, "/workshop/shared/"+id+"/media").want(t, 200)
		w.post(bob, "/workshop/takes/"+take+"/share", `{"class":true}`).want(t, 400)
	}
	withKey := w.render(takeJob{name: "key.glb", content: "mesh", flow: `{"nodes":[{"widgets_values":{"api_key":"0123456789"}}]}`})
	w.post(bob, "/workshop/takes/"+withKey+"/share", `{"class":true,"workflow":true}`).want(t, 400)

	// A proxy stands in for the original.
	share := w.share(bob, w.render(takeJob{name: "master.mxf", content: embedded, proxies: w.taggedProxies()}), `{"class":true}`)
	if a := w.get(cat, "/workshop/"+share.Route).want(t, 200); strings.Contains(a.body, embedded) || !strings.HasSuffix(share.File.Name, ".mp4") {
		t.Errorf("%s: %.100q", share.File.Name, a.body)
	}
}

func TestShareFollowsRenamesAndLatePosters(t *testing.T) {
	w := openClass(t)
	take := w.render(takeJob{})
	w.share(bob, take, `{"class":true,"title":"Rain"}`)
	before := w.get(cat, "/workshop/class").body
	var f files.File
	w.machine.Files(func(t *files.Table) { f = t.Files(bob, files.Output)[0] })
	late := files.NewOutput{Item: f.Item, Area: files.Output, Name: f.Place.Name, Ref: f.Ref, Proxies: w.taggedProxies()}
	w.do(&files.PutOutputs{User: bob, Prompt: f.Prompt, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{late}})
	w.do(&people.Call{Name: bob, Title: "Bob Lee"})
	if got := w.shares(cat).Shares[0]; !got.Poster || got.File.Name != "Bob Lee - Rain.mp4" || w.get(cat, "/workshop/class").body == before {
		t.Errorf("after a late poster and a rename: %+v", got)
	}
}

func TestCopiedWorkflowIsTheRecipientsOwn(t *testing.T) {
	const key = "sk-0123456789abcdefghijklmn"
	w := openClass(t)
	w.do(&catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Owner: bob, Folder: "checkpoints", Name: "face.safetensors"}, Wanted: 1}})
	w.upload(bob, "/upload/image", part{"image", "sky.png", savedByComfyUI(t, "image.png")}).want(t, 200)
	w.upload(bob, "/upload/image", part{"image", "unused.png", "private"}).want(t, 200)
	w.upload(cat, "/upload/image", part{"image", "sky.png", "cat's own"}).want(t, 200)
	const path = "workflows%2FShared%2Fuser002%20-%20Rain.json"
	w.post(cat, "/userdata/"+path, `{"mine":true}`).want(t, 200)
	take := w.render(takeJob{
		prompt: `{"1":{"class_type":"LoadImage","inputs":{"image":"sky.png","api_key":"plain-secret"}},"2":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"face.safetensors"}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a"}}}`,
		flow:   `{"nodes":[{"type":"LoadImage","widgets_values":["sky.png","plain-secret",18446744073709551615]},{"type":"LoadImage","mode":4,"widgets_values":["unused.png","` + key + `"]}]}`,
	})
	share := w.share(bob, take, `{"class":true,"workflow":true,"title":"Rain"}`)
	if !share.KeysRemoved {
		t.Error("the owner is not told that keys were removed")
	}
	id := share.ID

	w.do(&state.SetDisk{User: cat, Bytes: 30})
	if a := w.post(cat, "/workshop/shared/"+id+"/copy", ""); !strings.Contains(a.body, "Not enough storage") {
		t.Errorf("over quota: %d %s", a.status, a.body)
	}
	w.do(&state.SetDisk{User: cat})
	const want = `{"path":"workflows/Shared/user002 - Rain (2).json","inputs":["sky (1).png"],"missing":["unused.png"],"private_models":["face.safetensors"],"keys_removed":true}`
	for range 2 {
		if got := w.post(cat, "/workshop/shared/"+id+"/copy", "").want(t, 200).body; got != want {
			t.Errorf("copy = %s", got)
		}
	}

	w.do(&files.Clear{User: bob})
	for target, want := range map[string]string{
		"/userdata/" + path: `{"mine":true}`, "/view?type=input&filename=sky.png": "cat's own",
		"/userdata/" + strings.Replace(path, ".json", "%20(2).json", 1): `{"nodes":[{"type":"LoadImage","widgets_values":["sky (1).png","",18446744073709551615]},{"type":"LoadImage","mode":4,"widgets_values":["unused.png",""]}]}`,
	} {
		if got := w.get(cat, target).body; got != want {
			t.Errorf("%s = %s", target, got)
		}
	}
	input := w.get(cat, "/view?type=input&filename=sky%20(1).png").want(t, 200).body
	w.machine.Files(func(ft *files.Table) {
		if used := ft.Used(cat).Inputs; strings.Contains(input, embedded) || used != int64(len(input)+len("cat's own")) {
			t.Errorf("inputs take %d bytes; the copy is %q", used, input)
		}
	})
}

// copyWithInput shares a take of bob's that loaded an upload, and returns the route that copies its workflow.
func (w *world) copyWithInput(name, content string) string {
	w.t.Helper()
	return "/workshop/shared/" + w.share(bob, w.takeWithInput(name, content), `{"class":true,"workflow":true}`).ID + "/copy"
}

// takeWithInput returns the ID of a take of bob's that loaded an upload.
func (w *world) takeWithInput(name, content string) string {
	w.t.Helper()
	w.upload(bob, "/upload/image", part{"image", name, content}).want(w.t, 200)
	return w.render(takeJob{
		prompt: `{"1":{"class_type":"LoadImage","inputs":{"image":"` + name + `"}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a"}}}`,
		flow:   `{"nodes":[{"type":"LoadImage","widgets_values":["` + name + `"]}]}`,
	})
}

func TestInputReplacedAfterTheTakeIsNotCopied(t *testing.T) {
	w := openClass(t)
	route := w.copyWithInput("sky.png", savedByComfyUI(t, "image.png"))
	w.upload(bob, "/upload/image", part{"image", "sky.png", savedByComfyUI(t, "comment.jpg")}, part{"overwrite", "", "true"}).want(t, 200)
	if got := w.post(cat, route, "").want(t, 200).body; !strings.Contains(got, `"missing":["sky.png"]`) {
		t.Errorf("copy = %s", got)
	}
	w.get(cat, "/view?type=input&filename=sky.png").want(t, 404)
}

func TestCopiedPhotoLosesItsMetadata(t *testing.T) {
	w := openClass(t)
	w.post(cat, w.copyWithInput("photo.jpg", savedByComfyUI(t, "comment.jpg")), "").want(t, 200)
	if strings.Contains(w.get(cat, "/view?type=input&filename=photo.jpg").want(t, 200).body, embedded) {
		t.Error("the copy still has the photo's metadata")
	}
}

func TestCopiedInputsCountTowardsTheFileLimit(t *testing.T) {
	w := openClass(t)
	route := w.copyWithInput("photo.jpg", savedByComfyUI(t, "comment.jpg"))
	w.post(eve, route, "").want(t, 200)
	full := &files.Adopt{User: cat, Files: make([]files.File, files.MaxUploads)}
	ref := w.put([]byte("x"))
	for i := range full.Files {
		full.Files[i] = files.File{Place: files.Place{Area: files.Input, Name: fmt.Sprint(i, ".png")}, Ref: ref, Size: 1, Created: 1}
	}
	w.do(full)
	if a := w.post(cat, route, ""); a.status < 400 {
		t.Errorf("copy beyond the limit: %d %s", a.status, a.body)
	}
}

func TestOnlyKeysAreRemovedFromACopy(t *testing.T) {
	const kept = `"key_light_reference_shot_01.png","sk_mannequin_walk_cycle_01.fbx",{"key":"C# minor","trigger_token":"ohwx woman"}`
	w := openClass(t)
	take := w.render(takeJob{flow: `{"nodes":[{"widgets_values":[` + kept + `,"key_0123456789abcdef0123456789abcdef",{"token":"fedcba9876543210"}]}]}`})
	id := w.share(bob, take, `{"class":true,"workflow":true,"title":"Rain"}`).ID
	w.post(cat, "/workshop/shared/"+id+"/copy", "").want(t, 200)
	if got := w.get(cat, "/userdata/workflows%2FShared%2Fuser002%20-%20Rain.json").body; got != `{"nodes":[{"widgets_values":[`+kept+`,"",{"token":""}]}]}` {
		t.Errorf("copy = %s", got)
	}
}

func TestCommentsReachTheOwnerAndTheEdit(t *testing.T) {
	w := openClass(t)
	clip, err := os.ReadFile("internal/media/clipinfo/testdata/16.mp4")
	if err != nil {
		t.Fatal(err)
	}
	take := w.render(takeJob{name: "rain.mp4", content: string(clip)})
	id := w.share(bob, take, `{"instructor":true,"title":"Rain"}`).ID
	w.comment(staff, id, `{"text":"=Cut | here\nearlier","at_ms":1062}`)
	w.share(bob, take, `{"class":true,"title":"Rain"}`)
	const markup = `<img src=x onerror=alert(1)>`
	if seen := w.comment(cat, id, `{"text":" \u202e`+markup+`\u0000","at_ms":1100}`); len(seen) != 1 || seen[0].Text != markup {
		t.Errorf("a classmate sees %+v", seen)
	}
	for _, bad := range []string{`{"text":" "}`, `{"text":"` + strings.Repeat("a", 1001) + `"}`, `{"text":"a","at_ms":-1}`, `{"text":"a","at_ms":1e300}`, `{"text":7}`} {
		w.post(cat, "/workshop/shared/"+id+"/comments", bad).want(t, 400)
	}

	mine := w.shares(bob).Mine[0]
	if mine.Unread != 2 || mine.Latest.Text != markup {
		t.Fatalf("the owner's share is %+v", mine)
	}
	w.post(bob, "/workshop/shared/"+id+"/read", `{"comment":"`+mine.Latest.ID+`"}`).want(t, 200)
	if raw, err := json.Marshal(w.shares(bob).Mine); err != nil || strings.Contains(string(raw), "unread") {
		t.Errorf("after reading: %s, %v", raw, err)
	}

	const events = "\r\nFCM: NON-DROP FRAME\r\n\r\n001  001      V     C        01:00:01:01 01:00:01:02 01:00:01:01 01:00:01:02  \r\n" +
		"@User001: =Cut / here earlier @user003: " + markup + " |C:ResolveColorRed |M:User001 |D:1\r\n"
	if got := w.get(bob, "/workshop/shared/"+id+"/markers.edl").body; got != "TITLE: Rain"+events {
		t.Errorf("EDL = %q", got)
	}
	if got := w.get(cat, "/workshop/shared/"+id+"/markers.csv").body; !strings.Contains(got, "Rain,00:00:01:01,1.100,16,user003,") || strings.Contains(got, "Cut") {
		t.Errorf("a classmate's CSV = %q", got)
	}
	w.post(bob, "/workshop/shared/"+id+"/withdraw", "").want(t, 200)
	zip := w.carried(bob, "")
	if got := zip["Takes/"+embedded+"/001 rain.mp4.markers.edl"]; got != "TITLE: 001 rain.mp4"+events || !strings.Contains(zip["Comments.csv"], "'=Cut") {
		t.Errorf("exported EDL = %q, CSV = %q", got, zip["Comments.csv"])
	}
}

func TestACommentPastTheEndMovesToTheEnd(t *testing.T) {
	w := openClass(t)
	take := w.render(takeJob{name: "rain.mp4", content: savedByComfyUI(t, "video.mp4"), proxies: w.taggedProxies()})
	id := w.share(bob, take, `{"class":true,"title":"Rain"}`).ID
	w.comment(cat, id, `{"text":"Early","at_ms":100}`)
	if got := w.comment(cat, id, `{"text":"Late","at_ms":3600000}`); len(got) != 2 || got[0].Millis != 100 || got[1].Millis != 250 {
		t.Errorf("comments = %+v", got)
	}
}

func TestSimultaneousCopiesStayWithinTheQuota(t *testing.T) {
	const limit = 1500
	usage := func(w *world, u cluster.User) (used files.Used) {
		w.machine.Files(func(t *files.Table) { used = t.Used(u) })
		return used
	}
	meet := make(chan struct{})
	w := open(t, options{visited: true, room: func(w *world, u cluster.User, n int64) error {
		if u != ann {
			return nil
		}
		if used := usage(w, u); used.Total()+n > limit {
			return used.Over(u, n, limit)
		}
		select { // gives the other copy a chance to pass the same check
		case meet <- struct{}{}:
		case <-meet:
		case <-time.After(50 * time.Millisecond):
		}
		return nil
	}})
	w.do(&state.SetLevel{Level: state.Level})
	var ids []string
	for _, name := range []string{"a", "b"} {
		take := w.render(takeJob{name: name + ".mp4", content: savedByComfyUI(t, "video.mp4"), flow: `{"nodes":[{"widgets_values":["` + strings.Repeat(name+" ", 500) + `"]}]}`})
		ids = append(ids, w.share(bob, take, `{"class":true,"workflow":true,"title":"`+name+`"}`).ID)
	}
	statuses := make([]int, len(ids))
	var copies sync.WaitGroup
	for i, id := range ids {
		copies.Go(func() {
			a, err := w.tryAsk(ask{user: ann, method: "POST", target: "/workshop/shared/" + id + "/copy"})
			if statuses[i] = a.status; err != nil {
				t.Error(err)
			}
		})
	}
	copies.Wait()
	if used := usage(w, ann).Total(); used > limit || min(statuses[0], statuses[1]) != 200 || max(statuses[0], statuses[1]) != 429 {
		t.Errorf("statuses %v with %d of %d bytes used; want one copy and one refusal", statuses, used, limit)
	}
}

func TestShareDoesNotFollowItsNameToAnotherFile(t *testing.T) {
	w := openClass(t)
	take := w.render(takeJob{name: "rain.mp4", content: savedByComfyUI(t, "video.mp4")})
	share := w.share(bob, take, `{"class":true,"title":"Rain"}`)
	w.comment(cat, share.ID, `{"text":"Lovely"}`) // A comment keeps the share while its take can be restored.
	w.post(bob, "/workshop/takes/remove", `{"ids":["`+take+`"]}`).want(t, 200)
	w.upload(bob, "/upload/image", part{"image", "rain.mp4", "private footage"}, part{"type", "", "output"}).want(t, 200)
	w.get(bob, "/view?type=output&filename=rain.mp4").want(t, 200)
	w.wantHidden(cat, share.ID, "1")
	if mine := w.shares(bob).Mine; len(mine) > 0 {
		t.Errorf("the new file has the deleted take's share and comments: %+v", mine)
	}
}
