package web

import (
	"bytes"
	"embed"
	"fmt"
	htmltemplate "html/template"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/ui"
)

//go:embed pages
var pageFiles embed.FS

// look is how all pages of ours look; formPolicy has its digest.
var look = ui.Style() + read("look.css")

func read(name string) string {
	raw, err := pageFiles.ReadFile("pages/" + name)
	if err != nil {
		panic(err) // it is part of the program
	}
	return string(raw)
}

// rememberPage keeps the fragment of /admin/#page, which never reaches the server, for the dashboard's tab.js.
const rememberPage = `if (location.hash) sessionStorage.setItem("comfyume.page", location.hash);`

var pages = htmltemplate.Must(htmltemplate.New("pages").Funcs(htmltemplate.FuncMap{
	"look": func() htmltemplate.CSS { return htmltemplate.CSS(look) },

	"rememberPage": func() htmltemplate.JS { return rememberPage },
}).Parse(read("door.html") + read("help.html") + `{{define "head"}}{{template "top" .}}<body class="page">{{end}}
{{define "zone"}}{{with .}}<p><small>Time zone: {{.}}</small></p>{{end}}{{end}}
{{define "counts"}}{{.Waiting}} {{if eq .Waiting 1}}job{{else}}jobs{{end}} waiting, {{.Running}} running.{{end}}
{{define "waiting"}}{{template "head" "My jobs"}}{{template "places" .Home}}<main><h1>My jobs</h1>
{{range .Rows}}<p title="{{.Prompt}}">{{.Words}}</p>{{else}}<p>You have no jobs waiting or running.</p>{{end}}<p>Across the workshop: {{template "counts" .}}</p>{{template "zone" .TimeZone}}</main></body></html>{{end}}
{{define "class"}}<noscript>{{template "places" .Home}}</noscript><div class="access"><h1>Workspace access</h1>
<form method="post" action="{{.Home}}workshop/">{{with .Now.Look}}{{if .AskedBy}}<p class="wrong">{{.AskedBy}} is asking to view your workspace. They'll see your workflows, uploads, queue and results, but not your take notes, and can't change anything.</p><p><button class="button" name="look" value="60">Allow for an hour</button> <button class="button" name="look" value="0">Decline</button></p>
{{else if .Told}}<p>Your instructor and assistants can view your workspace without asking. They can't change anything.</p>{{else if .Until}}<p>Your instructor and assistants can currently view your workspace. <button class="button" name="look" value="0">Revoke access</button></p>{{else}}<p>Your instructor and assistants must ask before they view your workspace.</p>{{end}}{{end}}</form>
<h2>Access history</h2>{{range .Looks}}<p>{{.Ago}}: {{.Actor}} viewed {{.Text}}</p>{{else}}<p>Nobody has viewed your work.</p>{{end}}
<h2>Your class</h2>
{{with .Now.Paused}}<p class="wrong">Paused by {{.Actor}}{{with .Why}}: {{.}}{{end}}. Your jobs keep their position in the queue.</p>{{end}}{{with .Now.Class}}<p class="wrong">{{.}}</p>{{end}}
{{range .Said}}<p>{{.Text}}<br><small>{{.Actor}}, {{.Ago}}</small></p>{{else}}<p>No recent announcements.</p>{{end}}
<form method="post" action="{{.Home}}workshop/">{{with .Now.Hand}}<p>Your hand is raised{{with .Text}}: {{.}}{{else}}.{{end}}</p><p><button class="button" name="undo" value="1">Lower hand</button></p>{{else}}<label>What do you need help with? (optional) <input name="text" maxlength="200"></label><p><button class="button">Raise hand</button></p>{{end}}</form>
<noscript>{{template "zone" .TimeZone}}</noscript></div>{{end}}
{{define "misnamed"}}{{template "head" "Wrong address"}}<main><h1>This workshop uses a different address</h1><p>{{.}}</p>
<p>If the workshop is behind a proxy, the proxy must forward the original Host header. In nginx: <code>proxy_set_header Host $http_host;</code></p></main></body></html>{{end}}
{{define "lookover"}}{{template "head" "No access"}}<main><h1>You don't have access to this workspace</h1><p>{{.}}</p></main></body></html>{{end}}
{{define "health"}}{{template "head" "System status"}}<main><h1>{{if .Ready}}The workshop is open{{else}}The workshop is not ready{{end}}</h1>
<p>{{with .Since}}Since {{.}}. {{end}}{{template "counts" .}}</p><p>Instructors can see any problems on the <a href="/admin/">dashboard</a>.</p></main></body></html>{{end}}`))

// FailPage answers with an error: a person sees a page that says it, a script what it gets
// from Fail.
func FailPage(ctx *fasthttp.RequestCtx, name string, err error) {
	if !Followed(ctx) {
		Fail(ctx, err)
		return
	}
	ctx.SetUserValue(ProblemKey, err)
	Page(ctx, name, cluster.MessageOf(err))
	ctx.SetStatusCode(cluster.CodeOf(err).Status())
}

// Page answers with a page of ours; data is what its template shows.
func Page(ctx *fasthttp.RequestCtx, name string, data any) {
	ctx.SetContentType("text/html; charset=utf-8")
	ctx.Response.Header.Set(fasthttp.HeaderContentSecurityPolicy, formPolicy)
	if form, ok := data.(interface{ ForStaff() bool }); ok && form.ForStaff() {
		ctx.Response.Header.Set(fasthttp.HeaderContentSecurityPolicy, formPolicy+"; script-src '"+digest(rememberPage)+"'")
	}
	ctx.Response.Header.Set("Cross-Origin-Opener-Policy", "same-origin") // a password is typed here: no page that opened this one may put another in its place
	if err := pages.ExecuteTemplate(ctx, name, data); err != nil {
		Fail(ctx, fmt.Errorf("could not render the %s page: %w", name, err))
	}
}

// Fragment renders part of a page, for a caller that has its own layout.
func Fragment(name string, data any) ([]byte, error) {
	var out bytes.Buffer
	if err := pages.ExecuteTemplate(&out, name, data); err != nil {
		return nil, fmt.Errorf("could not render the %s page: %w", name, err)
	}
	return out.Bytes(), nil
}

// Scripted lets a page of ours run the workshop's own scripts too; it must do without.
func Scripted(ctx *fasthttp.RequestCtx) {
	ctx.Response.Header.Set(fasthttp.HeaderContentSecurityPolicy, formPolicy+"; script-src 'self'")
}
