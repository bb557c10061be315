package agent_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

// dataKind is one kind of participant data.
type dataKind struct {
	name    string
	sources []string // what stores or writes it; see dataSources
	after   outcomes
	create  func(*participant) // nil if an earlier kind creates it
	discard func(*participant) // how its owner loses it by mistake; may be nil
	present func(*participant) bool
	// exported returns the end of a name in Download all, and text in that file. It is nil if nothing is exported.
	exported func(*participant) (file, text string)
}

// outcomes says what each event does to a kind. Write it without field names, so that none is left out.
type outcomes struct {
	failover    outcome // the leader is lost, and another server answers
	replacement outcome // a new server is restored from the backup
	undo        outcome // the owner discards it, and their files are restored from the backup
	rebuild     outcome // the owner is removed with their files, added again and restored from the backup
	readmission outcome // the owner is removed without their files, and added again
	removal     outcome // the owner is removed with their files, and someone else gets the username
	archive     outcome // the course is archived, and someone else gets the username
	unarchive   outcome // the owner is restored from the archive
	export      outcome // the owner selects Download all
}

type outcome struct {
	present      bool
	reason       string
	knownFailure bool // the data should be present, and the test fails once it is
}

func lost(reason string) outcome { return outcome{reason: reason} }

var (
	kept         = outcome{present: true, reason: "nothing says that it is lost"}
	logged       = outcome{present: true, reason: "sign-in.md: removal leaves the activity log and costs"}
	erased       = lost("sign-in.md: Delete their files too leaves nothing for the next holder of the username")
	revoked      = lost("sign-in.md: removal ends their access, jobs, uploads and shares")
	archived     = lost("courses.md: what is removed")
	notRestored  = lost("courses.md: what is restored")
	onlyFiles    = lost("backup.md: restoring one participant returns only their files")
	oneGateway   = lost("reference/http-api.md: gateways don't share unfinished uploads")
	staysDeleted = lost("backup.md: a deleted film stays deleted until its owner restores it")
	notExported  = lost("export.md: what is in the ZIP")

	likeFiles       = outcomes{kept, kept, kept, kept, kept, erased, archived, kept, kept}
	likeDetails     = outcomes{kept, kept, kept, onlyFiles, kept, erased, archived, kept, kept}
	likeClassroom   = outcomes{kept, kept, kept, onlyFiles, kept, erased, archived, notRestored, notExported}
	likeCredentials = outcomes{kept, kept, kept, onlyFiles, revoked, erased, archived, notRestored, notExported}
	likeLogs        = outcomes{kept, kept, kept, logged, kept, logged, archived, notRestored, notExported}
)

func (o outcomes) butNotExported() outcomes {
	o.export = notExported
	return o
}

// privateIn expects one of the participant's private texts in an exported file.
func privateIn(file, what string) func(*participant) (string, string) {
	return func(p *participant) (string, string) { return file, p.private(what) }
}

// participantData lists every kind of participant data, in the order in which it is created.
func participantData() []dataKind {
	return slices.Concat(accountData(), fileData(), takeData(), sharingData(), classroomData(), requestData(), queueData())
}

func accountData() []dataKind {
	return []dataKind{{
		name:    "display name",
		sources: []string{"people.Call", "people.Visit", "people.SignIn", "people.Disable", "people.Person.Name", "people.Table.rows", "people.Table.gone"},
		after:   likeDetails.butNotExported(),
		create:  func(p *participant) { p.admin("rename", object{"user": p.user, "title": p.private("name")}) },
		present: func(p *participant) bool { return p.sees("/workshop/class", p.private("name")) },
	}, {
		name:    "password",
		sources: []string{"people.Put"},
		after:   likeCredentials,
		present: func(p *participant) bool {
			return p.signsIn(func(r *http.Request) { r.SetBasicAuth(string(p.user), p.firstPassword) })
		},
	}, {
		name:    "sign-in card",
		sources: []string{"people.GiveCard", "people.Given", "people.Redeem"},
		after:   likeCredentials,
		create: func(p *participant) {
			var reply struct{ Cards []struct{ URL string } }
			p.decode(p.admin("cards", object{"users": []cluster.User{p.user}, "keep": true}), &reply)
			_, p.card, _ = strings.Cut(reply.Cards[0].URL, "/s/")
		},
		present: func(p *participant) bool {
			return slices.ContainsFunc(p.login(url.Values{"link": {p.card}}), func(c *http.Cookie) bool {
				return p.signsIn(func(r *http.Request) { r.AddCookie(c) })
			})
		},
	}, {
		name:    "browser session",
		sources: []string{"POST /login", "POST /logout", "people.EndPass"},
		after:   likeCredentials,
		create: func(p *participant) {
			p.cookies = p.login(url.Values{"name": {string(p.user)}, "password": {p.password}})
		},
		present: func(p *participant) bool {
			return p.signsIn(func(r *http.Request) {
				for _, c := range p.cookies {
					r.AddCookie(c)
				}
			})
		},
	}, {
		name:    "API token",
		sources: []string{"people.Give", "people.Passes.User", "people.Table.passes"},
		after:   likeCredentials,
		create: func(p *participant) {
			var pass status.Pass
			p.decode(p.admin("token", object{"user": p.user}), &pass)
			p.apiToken = pass.Text
		},
		present: func(p *participant) bool {
			return p.signsIn(func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+p.apiToken) })
		},
	}}
}

func savedWorkflow(name string, padding int, sources ...string) dataKind {
	path := "/userdata/" + url.PathEscape("workflows/"+name+".json")
	return dataKind{
		name: name, sources: sources, after: likeFiles, exported: privateIn(name+".json", name),
		create: func(p *participant) {
			p.post(path, object{"nodes": []any{}, "note": p.private(name), "padding": strings.Repeat("x", padding)})
		},
		discard: func(p *participant) { p.send(http.MethodDelete, path, nil) },
		present: func(p *participant) bool {
			return p.sees("/userdata?dir=workflows", name+".json") && p.sees(path, p.private(name))
		},
	}
}

func fileData() []dataKind {
	return []dataKind{
		savedWorkflow("saved workflow", 0, "POST /userdata/{file}", "DELETE /userdata/{file}", "POST /userdata/{file}/move/{dest}",
			"POST /workshop/shared/{share}/copy", "files.PutDoc", "files.DeleteDoc", "files.MoveDoc", "files.Table.homes"),
		savedWorkflow("large workflow", files.MaxInline),
		{
			name:    "ComfyUI settings",
			sources: []string{"POST /settings", "POST /settings/{id}", "files.PutSettings"},
			after:   outcomes{kept, kept, onlyFiles, onlyFiles, kept, erased, archived, kept, notExported},
			create:  func(p *participant) { p.post("/settings", object{"Comfy.ColorPalette": p.private("palette")}) },
			discard: func(p *participant) { p.post("/settings/Comfy.ColorPalette", "dark") },
			present: func(p *participant) bool { return p.sees("/settings", p.private("palette")) },
		},
		{
			name: "upload",
			sources: []string{
				"area input", "POST /upload/image", "POST /upload/mask", "POST /workshop/uploads/{id}/finish", "POST /workshop/files",
				"POST /api/v2/assets", "DELETE /api/v2/assets/{id}", "files.PutInput", "files.Remove",
			},
			after:    likeFiles,
			exported: privateIn("notes.txt", "upload"),
			create:   func(p *participant) { p.upload("", "notes.txt", []byte(p.private("upload"))) },
			present: func(p *participant) bool {
				return p.sees("/workshop/uploads", "notes.txt") && p.sees("/view?type=input&filename=notes.txt", p.private("upload"))
			},
		},
		{
			name:    "unfinished upload",
			sources: []string{"POST /workshop/uploads", "PUT /workshop/uploads/{id}", "POST /workshop/uploads/{id}/cancel"},
			after:   outcomes{oneGateway, oneGateway, kept, onlyFiles, revoked, erased, archived, notRestored, notExported},
			create:  func(p *participant) { p.post("/workshop/uploads", object{"name": p.private("rushes.mov"), "size": 9}) },
			present: func(p *participant) bool { return p.sees("/workshop/uploads", p.private("rushes.mov")) },
		},
		{
			name:    "temporary file",
			sources: []string{"area temp", "PUT /api/etn/image/{id}", "files.Expire"},
			after:   likeClassroom,
			create:  func(p *participant) { p.send(http.MethodPut, "/api/etn/image/layer", []byte(p.private("layer"))) },
			present: func(p *participant) bool { return p.sees("/api/etn/image/layer", p.private("layer")) },
		},
		{
			name:    "own model",
			sources: []string{"POST /workshop/models", "POST /workshop/models/remove", "catalogue.Put", "catalogue.Hold", "catalogue.ID.Owner"},
			after:   likeFiles.butNotExported(),
			create: func(p *participant) {
				p.upload("loras", p.private("style.safetensors"), weightstest.Noise(p.label[0], 256))
			},
			discard: func(p *participant) {
				p.post("/workshop/models/remove", object{"folder": "loras", "name": p.private("style.safetensors")})
				p.upload("loras", p.private("style.safetensors"), weightstest.Noise(0, 256))
			},
			present: func(p *participant) bool {
				return p.sees("/workshop/models", p.private("style.safetensors")) && p.stores(weightstest.Noise(p.label[0], 256))
			},
		},
	}
}

func takeData() []dataKind {
	return []dataKind{{
		name: "take",
		sources: []string{
			"area output", "POST /workshop/new", "POST /workshop/takes/{take}/again",
			"files.PutOutputs", "files.PutResults", "takes.Table.homes", "takes.SetVersion",
		},
		after:    likeFiles,
		exported: func(p *participant) (string, string) { return ".mp4", string(p.clip) },
		create: func(p *participant) {
			p.clipJob = p.run("clip", blankImage+`,"2":{"class_type":"CreateVideo","inputs":{"images":["1",0],"fps":24}},
				"3":{"class_type":"SaveVideo","inputs":{"video":["2",0],"filename_prefix":"clip","format":"auto","codec":"auto"}}`)
			p.clip = p.content(p.take("clip"))
		},
		present: func(p *participant) bool { return bytes.Equal(p.content(p.take("clip")), p.clip) },
	}, {
		name:     "take's workflow",
		after:    likeDetails,
		exported: privateIn(".json", "clip"),
		present: func(p *participant) bool {
			return p.sees("/workshop/takes/"+p.take("clip").ID+"/workflow", p.private("clip"))
		},
	}, {
		name:    "job history",
		sources: []string{"POST /history", "jobs.Finish", "jobs.Forget", "jobs.Adopt"},
		after:   likeDetails.butNotExported(),
		present: func(p *participant) bool { return p.sees("/history/"+p.clipJob, p.private("clip")) },
	}, {
		name:    "failed job",
		sources: []string{"POST /workshop/failures/dismiss", "POST /workshop/failures/{id}/retry"},
		after:   likeDetails.butNotExported(),
		create: func(p *participant) {
			p.failedJob = p.run("failure", blankImage+`,"2":{"class_type":"SketchFail","inputs":{"image":["1",0],"mode":"raise"}},`+saveImage("2", "failure"))
		},
		present: func(p *participant) bool { return p.sees("/workshop/failures", p.failedJob) },
	}, {
		name:     "star",
		sources:  []string{"POST /workshop/takes/mark", "takes.SetMark"},
		after:    likeDetails,
		exported: func(*participant) (string, string) { return "Takes.csv", ",star," },
		create:   func(p *participant) { p.post("/workshop/takes/mark", object{"ids": p.ids("clip"), "mark": "star"}) },
		present:  func(p *participant) bool { return p.take("clip").Mark == "star" },
	}, {
		name:     "note",
		sources:  []string{"POST /workshop/takes/note", "takes.SetNote"},
		after:    likeDetails,
		exported: privateIn("Takes.csv", "note"),
		create: func(p *participant) {
			p.post("/workshop/takes/note", object{"id": p.take("clip").ID, "note": p.private("note")})
		},
		present: func(p *participant) bool { return p.take("clip").Note == p.private("note") },
	}, {
		name:     "shot",
		sources:  []string{"POST /workshop/takes/move", "POST /workshop/shots/rename", "takes.MoveTakes", "takes.RenameShot"},
		after:    likeDetails,
		exported: privateIn("Shots.csv", "shot"),
		create: func(p *participant) {
			p.post("/workshop/takes/move", object{"ids": p.ids("clip"), "title": "Untitled"})
			p.post("/workshop/shots/rename", object{"shot_id": p.take("clip").ShotID, "title": p.private("shot")})
		},
		present: func(p *participant) bool { return p.take("clip").ShotTitle == p.private("shot") },
	}, {
		name:    "extracted frame's source",
		sources: []string{"POST /workshop/frames", ".workshop/frames"},
		after:   likeDetails.butNotExported(),
		create: func(p *participant) {
			var frame struct{ Value string }
			p.decode(p.post("/workshop/frames", object{"take": p.take("clip").ID, "frame": 1}), &frame)
			p.run("still", fmt.Sprintf(`"1":{"class_type":"LoadImage","inputs":{"image":%q}},`, frame.Value)+saveImage("1", "still"))
		},
		present: func(p *participant) bool {
			return p.sees("/workshop/takes/"+p.take("still").ID, fmt.Sprintf(`"take":%q,"frame":1`, p.take("clip").ID))
		},
	}, {
		name:    "deleted take",
		sources: []string{"POST /workshop/takes/remove", "POST /workshop/takes/restore", "files.Discard"},
		after:   likeClassroom,
		create: func(p *participant) {
			p.run("outtake", blankImage+","+saveImage("1", "outtake"))
			p.deleted = p.ids("outtake")
			p.post("/workshop/takes/remove", object{"ids": p.deleted})
		},
		present: func(p *participant) bool {
			p.try(http.MethodPost, "/workshop/takes/restore", object{"ids": p.deleted})
			if p.take("outtake").ID != p.deleted[0] {
				return false
			}
			p.post("/workshop/takes/remove", object{"ids": p.deleted})
			return true
		},
	}, {
		name:     "film and its shot list",
		sources:  []string{"POST /workshop/film", "POST /workshop/film/list", "POST /workshop/film/shots", "POST /workshop/film/shot", ".workshop/film", ".workshop/", ".workshop"},
		after:    likeFiles,
		exported: privateIn("Shots.csv", "plan"),
		create: func(p *participant) {
			p.post("/workshop/film", object{"title": p.private("film")})
			var reply struct{ Added []string }
			p.decode(p.post("/workshop/film/shots", object{"shots": []object{{"prompt": p.private("plan")}}}), &reply)
			p.plannedShot = reply.Added[0]
		},
		discard: func(p *participant) { p.post("/workshop/film/shot", object{"id": p.plannedShot, "delete": true}) },
		present: func(p *participant) bool {
			return p.sees("/workshop/film", p.private("film")) && (p.sees("/workshop/film", p.private("plan")) || p.versionHas("", "backup", p.plannedShot))
		},
	}, {
		name:     "second film",
		sources:  []string{"POST /workshop/films", "POST /workshop/films/delete", "POST /workshop/films/open", ".workshop/films.json", ".workshop/cut-versions-"},
		after:    outcomes{kept, kept, staysDeleted, kept, kept, erased, archived, kept, kept},
		exported: privateIn("Advert/Shots.csv", "sequel"),
		create: func(p *participant) {
			var film struct{ ID string }
			p.decode(p.post("/workshop/films", object{"title": "Advert", "shape": "9:16"}), &film)
			p.secondFilm = film.ID
			p.post("/workshop/film/shots?film="+film.ID, object{"shots": []object{{"prompt": p.private("sequel")}}})
		},
		discard: func(p *participant) { p.post("/workshop/films/delete", object{"id": p.secondFilm}) },
		present: func(p *participant) bool {
			return p.sees("/workshop/films", `"9:16"`) && p.sees("/workshop/film?film="+p.secondFilm, p.private("sequel"))
		},
	}, {
		name:     "reference",
		sources:  []string{"POST /workshop/film/references"},
		after:    likeFiles,
		exported: privateIn("References.csv", "reference"),
		create:   func(p *participant) { p.nameStill(p.private("reference")) },
		discard:  func(p *participant) { p.nameStill("") },
		present:  func(p *participant) bool { return p.sees("/workshop/film", p.private("reference")) },
	}, {
		name:     "cut",
		sources:  []string{"POST /workshop/cut", "POST /workshop/cut/add", ".workshop/cut", ".workshop/cut.json", ".workshop/cut-versions.json"},
		after:    likeFiles,
		exported: privateIn("Cut.otio", "film"),
		create:   func(p *participant) { p.saveCut(p.private("film"), p.cut().Clips) },
		discard:  func(p *participant) { p.saveCut(p.private("film"), []object{}) },
		present: func(p *participant) bool {
			c := p.cut()
			var earlier struct{ Versions []struct{ ID, Reason string } }
			p.decode(p.read("/workshop/cut?versions=1"), &earlier)
			for _, v := range earlier.Versions {
				if v.Reason == "backup" {
					p.decode(p.read("/workshop/cut?version="+v.ID), &c)
				}
			}
			return c.Title == p.private("film") && len(c.Clips) == 1 && c.Clips[0]["gap"] != true
		},
	}, {
		name:     "rendered cut",
		sources:  []string{"POST /workshop/cut/render", "POST /workshop/cut/render/cancel", "files.Adopt", ".workshop/renders", ".workshop/render-requests.json", ".workshop/rendering/"},
		after:    likeFiles,
		exported: func(p *participant) (string, string) { return ".mp4", string(p.render) },
		create: func(p *participant) {
			p.post("/workshop/cut/render", object{})
			var render struct{ State, Take, Error string }
			until(p.t, "the cut's render", func() bool {
				p.decode(p.read("/workshop/cut/render"), &render)
				return render.Take != "" || render.Error != ""
			})
			p.renderTake = render.Take
			if p.render = p.content(p.take(p.renderTake)); p.render == nil {
				p.t.Fatalf("the render ended as %+v", render)
			}
		},
		discard: func(p *participant) { p.post("/workshop/takes/remove", object{"ids": p.ids(p.renderTake)}) },
		present: func(p *participant) bool { return bytes.Equal(p.content(p.take(p.renderTake)), p.render) },
	}}
}

func sharingData() []dataKind {
	return []dataKind{{
		name: "share",
		sources: []string{
			"POST /workshop/takes/{take}/share", "POST /workshop/shared/{share}/withdraw",
			"sharing.Put", "sharing.Clear", "sharing.Share.Owner",
		},
		after: likeCredentials,
		create: func(p *participant) {
			p.share = p.shareTake("clip", object{"class": true, "title": p.private("share")})
		},
		present: func(p *participant) bool {
			return p.peer().sees("/workshop/shared", p.private("share")) && p.peer().read("/workshop/shared/"+p.share+"/media") != nil
		},
	}, {
		name:     "comment on their take",
		sources:  []string{"POST /workshop/shared/{share}/read", "sharing.MarkRead"},
		after:    likeDetails,
		exported: privateIn("Comments.csv", "feedback"),
		create: func(p *participant) {
			p.peer().post("/workshop/shared/"+p.share+"/comments", object{"text": p.private("feedback")})
		},
		present: func(p *participant) bool {
			var list struct{ Mine []struct{ ID string } }
			p.decode(p.read("/workshop/shared"), &list)
			return len(list.Mine) == 1 && p.sees("/workshop/shared/"+list.Mine[0].ID+"/comments", p.private("feedback"))
		},
	}, {
		name:    "comment on a classmate's take",
		sources: []string{"POST /workshop/shared/{share}/comments", "POST /workshop/shared/{share}/comments/{comment}/remove"},
		after:   likeClassroom,
		create: func(p *participant) {
			p.peer().run(p.label, blankImage+","+saveImage("1", p.label))
			p.peerShare = p.peer().shareTake(p.label, object{"people": []cluster.User{p.user}, "title": "For " + p.label})
			p.post("/workshop/shared/"+p.peerShare+"/comments", object{"text": p.private("comment")})
		},
		present: func(p *participant) bool {
			return p.peer().sees("/workshop/shared/"+p.peerShare+"/comments", p.private("comment"))
		},
	}, {
		name:    "copy of a classmate's take, and its maker",
		sources: []string{"POST /workshop/shared/{share}/add", ".workshop/makers"},
		after:   likeFiles,
		create: func(p *participant) {
			var copied struct{ ID string }
			p.decode(p.post("/workshop/shared/"+p.peerShare+"/add", object{}), &copied)
			p.post("/workshop/cut/add?film="+p.secondFilm, object{"ids": []string{copied.ID}})
		},
		present: func(p *participant) bool {
			return p.sees("/workshop/takes/home.zip", "Made and shared by <bdi>user003")
		},
		exported: func(*participant) (string, string) { return "Advert/Sources.html", "user003" },
	}, {
		name:    "access to a classmate's take",
		sources: []string{"sharing.Audience.People"},
		after:   likeCredentials,
		present: func(p *participant) bool { return p.sees("/workshop/shared", "For "+p.label) },
	}}
}

func classroomData() []dataKind {
	type access struct {
		Look struct {
			Until int64
			Last  []any
		}
	}
	readAccess := func(p *participant) (a access) {
		p.decode(p.read("/workshop/class"), &a)
		return a
	}
	handOut := func(p *participant, name string, to ...cluster.User) {
		p.admin("handout", object{"name": name, "users": to, "workflow": object{"nodes": []object{{"id": 1, "type": "Note"}}, "links": []any{}}})
		var inbox struct{ Handouts []struct{ Path string } }
		p.decode(p.read("/workshop/class"), &inbox)
		p.send(http.MethodGet, "/userdata/"+url.PathEscape(inbox.Handouts[0].Path), nil)
	}
	return []dataKind{{
		name:    "message",
		sources: []string{"classroom.Say", "classroom.Said.To"},
		after:   likeClassroom,
		create: func(p *participant) {
			p.act(status.Action{Verb: status.SayText, Users: []cluster.User{p.user}, Text: p.private("message")})
		},
		present: func(p *participant) bool { return p.sees("/workshop/class", p.private("message")) },
	}, {
		name:  "group message",
		after: likeClassroom,
		create: func(p *participant) {
			p.act(status.Action{Verb: status.SayText, Users: bothParticipants, Text: "Group of " + p.label})
		},
		present: func(p *participant) bool { return p.sees("/workshop/class", "Group of "+p.label) },
	}, {
		name:    "handout",
		sources: []string{"classroom.HandOut", "classroom.Handout.To"},
		after:   likeClassroom,
		create:  func(p *participant) { handOut(p, p.private("handout"), p.user) },
		present: func(p *participant) bool { return p.sees("/workshop/class", p.private("handout")) },
	}, {
		name:    "group handout",
		after:   likeClassroom,
		create:  func(p *participant) { handOut(p, "Exercise of "+p.label, bothParticipants...) },
		present: func(p *participant) bool { return p.sees("/workshop/class", "Exercise of "+p.label) },
	}, {
		name:    "record of opening a handout",
		sources: []string{"classroom.Opened", "classroom.Opening.User"},
		after:   likeClassroom,
		present: func(p *participant) bool { return p.openedHandout("Exercise of " + p.label) },
	}, {
		name:    "raised hand",
		sources: []string{"POST /workshop/hand", "POST /workshop/", "classroom.RaiseHand", "classroom.Hand.User", "classroom.Table.hands"},
		after:   likeCredentials,
		create:  func(p *participant) { p.post("/workshop/hand", object{"text": p.private("question")}) },
		present: func(p *participant) bool { return p.sees("/workshop/class", p.private("question")) },
	}, {
		name:    "consent to viewing",
		sources: []string{"POST /workshop/look", "classroom.AllowLook", "classroom.Looks.User", "classroom.Table.looks"},
		after:   likeClassroom,
		create:  func(p *participant) { p.post("/workshop/look", object{"minutes": 600}) },
		present: func(p *participant) bool { return readAccess(p).Look.Until > 0 },
	}, {
		name:    "record of being viewed",
		sources: []string{"classroom.LookAt"},
		after:   likeClassroom,
		create:  func(p *participant) { p.admin("look", object{"user": p.user}) },
		present: func(p *participant) bool { return len(readAccess(p).Look.Last) > 0 },
	}, {
		name:  "activity log",
		after: likeLogs,
		present: func(p *participant) bool {
			return slices.ContainsFunc(p.view().Audit, func(a status.Act) bool { return strings.Contains(a.What, p.private("message")) })
		},
	}}
}

func requestData() []dataKind {
	return []dataKind{{
		name:    "model request",
		sources: []string{"POST /workshop/models/ask", "catalogue.Model.AskedBy"},
		after:   likeClassroom,
		create: func(p *participant) {
			name := p.private("wanted.safetensors")
			p.post("/workshop/models/ask", object{"folder": "loras", "name": name, "link": p.registry + "/" + name})
		},
		present: func(p *participant) bool {
			return bytes.Contains(p.dashboard(http.MethodGet, "models", nil), []byte(p.private("wanted.safetensors")))
		},
	}, {
		name:    "node pack request",
		sources: []string{"POST /workshop/packs", "operations.SetSoftware", "operations.Pack.AskedBy"},
		after:   likeClassroom,
		create:  func(p *participant) { p.post("/workshop/packs", object{"name": "grain"}) },
		present: func(p *participant) bool { return p.sees("/workshop/packs", `"grain"`) },
	}}
}

// queueData comes last, because it pauses the participant's jobs. No page shows a priority or
// fair-share usage, so those are read where the scheduler reads them.
func queueData() []dataKind {
	return []dataKind{{
		name:    "fair-share usage",
		sources: []string{"jobs.Table.users", "jobs.past.lastWorker", "jobs.past.lastPaid"},
		after:   likeClassroom,
		present: func(p *participant) (used bool) {
			p.tables().Jobs(func(t *jobs.Table) { used = t.Served(p.user, time.Now().UnixMilli()) > 0 })
			return used
		},
	}, {
		name:    "costs",
		sources: []string{"operations.Charge.User", "dailies.Share.User"},
		after:   likeLogs,
		present: func(p *participant) bool {
			return slices.ContainsFunc(p.tables().Operations().Ledger.Charges, func(c operations.Charge) bool { return c.User == p.user })
		},
	}, {
		name: "overnight render",
		sources: []string{
			"POST /workshop/takes/{take}/daily", "POST /workshop/dailies/{id}/remove", "POST /workshop/dailies/{id}/alone",
			"dailies.Ask", "dailies.Withdraw", "dailies.Begin", "dailies.Yield", "dailies.Release",
		},
		after: likeCredentials,
		create: func(p *participant) {
			p.post("/workshop/takes/"+p.take("clip").ID+"/daily", object{"changes": []object{{"node": "1", "input": "width", "value": 128}}})
		},
		present: func(p *participant) bool { return p.sees("/workshop/dailies", `"state":"waiting"`) },
	}, {
		name:    "job limit",
		sources: []string{"state.SetQuota", "state.Quota.User"},
		after:   likeClassroom,
		create:  func(p *participant) { p.act(status.Action{Verb: status.SetQuota, User: p.user, Queued: 37}) },
		present: func(p *participant) bool {
			return bytes.Contains(p.dashboard(http.MethodGet, "form?form=limits&target="+string(p.user), nil), []byte(`"37"`))
		},
	}, {
		name:    "storage quota",
		sources: []string{"state.SetDisk"},
		after:   likeClassroom,
		create:  func(p *participant) { p.act(status.Action{Verb: status.SetDisk, User: p.user, Bytes: 7e9}) },
		present: func(p *participant) bool { return p.sees("/workshop/takes", `"limit":7000000000`) },
	}, {
		name:    "priority",
		sources: []string{"state.SetBoost", "state.Boost.User"},
		after:   likeClassroom,
		create: func(p *participant) {
			p.act(status.Action{Verb: status.BoostPerson, User: p.user, Until: time.Now().Add(time.Hour).UnixMilli()})
		},
		present: func(p *participant) bool {
			return slices.ContainsFunc(p.tables().Settings().Boosts, func(b state.Boost) bool { return b.User == p.user })
		},
	}, {
		name:  "pause",
		after: likeCredentials,
		create: func(p *participant) {
			p.act(status.Action{Verb: status.PauseQueue, Scope: string(state.PauseUser(p.user)), Why: p.private("pause")})
		},
		present: func(p *participant) bool { return p.sees("/workshop/class", p.private("pause")) },
	}, {
		name: "waiting job",
		sources: []string{
			"POST /prompt", "POST /queue", "POST /workshop/queue/resume", "POST /interrupt", "POST /jobs/cancel", "POST /jobs/{id}/cancel", "POST /api/v2/jobs", "POST /api/v2/jobs/{id}/cancel",
			"jobs.Submit", "jobs.Assign", "jobs.Started", "jobs.GpuDone", "jobs.Requeue", "jobs.Cancel", "jobs.Hold", "jobs.Release",
			"jobs.Front", "jobs.Move", "jobs.Now", "jobs.Preempt", "cluster.JobKey.User", "jobs.Lane.User",
		},
		after:   likeCredentials,
		create:  func(p *participant) { p.submit("waiting", blankImage+","+saveImage("1", "waiting")) },
		present: func(p *participant) bool { return p.sees("/queue", p.private("waiting")) },
	}}
}
