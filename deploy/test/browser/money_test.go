//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

const settledForm = "dialog[open] .renting-form:not([aria-busy])"

func openRenting(board *browser.Page) {
	showPage(board, "plan")
	press(board, "Turn on renting")
	wait(board, settledForm)
}

func openBudget(board *browser.Page) {
	showPage(board, "plan")
	press(board, "Budget and GPUs")
	wait(board, settledForm)
}

// awaitFigure waits for one of the Plan page's figures.
func awaitFigure(board *browser.Page, name, value string) {
	board.When(fmt.Sprintf(`[...document.querySelectorAll("dt")].some((e) => e.textContent === %q && e.nextSibling.innerText.split("\n")[0] === %q)`, name, value))
}

func TestTypingASuggestedAmountGivesThatAmount(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	a, board := startWithoutGPU(t, account)
	lookTwice := func(name string) {
		board.Text(`document.getElementById("toasts").replaceChildren(), ""`)
		for _, width := range []int64{390, 1440} {
			board.Screen(width, 900, false)
			look(t, board, fmt.Sprint(name, "-", width)) // It unfolds everything.
			board.Text(`document.querySelectorAll("details").forEach((d) => { d.open = false }), ""`)
			board.When(`!document.querySelector("[aria-busy]")`)
		}
	}
	openRenting(board)
	lookTwice("money-first-use")

	// Saving before the suggested budget has followed an edit doesn't store an unseen amount.
	board.Text(`((field) => {
		field.value = "1";
		field.dispatchEvent(new Event("input"));
		document.querySelector("[data-yes]").click();
		return "";
	})(document.querySelector("[name=max]"))`)
	board.WaitText("Check them, then save again")
	setField(board, "Number of machines", "3")
	confirm(t, board)

	// A short course includes its weekend.
	saturday := time.Now().AddDate(0, 0, 13-int(time.Now().Weekday()))
	press(board, "Plan the course")
	setField(board, "First day", saturday.Format(time.DateOnly))
	setField(board, "Last day", saturday.AddDate(0, 0, 4).Format(time.DateOnly))
	board.WaitText("5 class days from Sat")
	lookTwice("money-days")
	confirm(t, board)
	board.WaitText("The budget ")

	for _, currency := range []string{"EUR", "AUD"} {
		openBudget(board)
		setField(board, "Your currency", currency)
		setField(board, "Exchange rate", map[string]string{"AUD": "1.65"}[currency])
		confirm(t, board)
		for _, omitted := range []string{"", " " + currency} {
			openBudget(board)
			setField(board, "Budget", "7")
			setField(board, "Highest price", "9")
			confirm(t, board)
			awaitFigure(board, "Budget", "7.00 "+currency)

			openBudget(board)
			typeSuggestion := func(label, name string) string {
				wait(board, settledForm)
				amount := strings.TrimPrefix(board.Text(`document.querySelector("[data-hint=`+name+`]").firstChild.data`), "Suggested: ")
				setField(board, label, strings.TrimSuffix(amount, omitted))
				return amount
			}
			price, budget := typeSuggestion("Highest price", "price"), typeSuggestion("Budget", "budget")
			confirm(t, board)
			awaitFigure(board, "Highest price", price)
			awaitFigure(board, "Budget", budget)
			board.WaitText(currency + " to spare")
			var plan status.Plan
			(&story{agent: a}).admin(t, "/api/plan", &plan)
			if status.Money(plan.Costs.Budget.Entered()) != budget || status.MoneyAt(plan.Renting.MaxPrice.Hour, "EUR", plan.Costs.Display) != price {
				t.Errorf("typed %s and %s, but stored %+v and %+v", budget, price, plan.Costs.Budget, plan.Renting.MaxPrice)
			}
		}
	}

	showPage(board, "machines")
	admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	for range 2 {
		admin.JSON(t, "POST", "/api/plan", status.Order{Verb: "renting/rent", Until: time.Now().Add(time.Hour).UnixMilli()}, nil)
	}
	board.When(`document.querySelectorAll("[data-machine][data-state=idle]").length === 2`)
	a.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(1, 8, 600, 600)}, nil)
	wait(board, "[data-machine][data-state=rendering]")
	press(board, "GPU 2")
	board.WaitText("ID in the Verda console")
	lookTwice("money-machines")
	showPage(board, "plan")
	lookTwice("money-plan")
	openBudget(board)
	lookTwice("money-form")
	t.Logf("the form has %d words", len(strings.Fields(board.Text(`document.querySelector("dialog").innerText`))))
	unfoldAll(board)
	if text := board.Text(`document.body.innerText.replace(/.*1 EUR (=|in) .*|AUD \([\d,.]+ EUR\) at Verda/g, "")`); strings.Contains(text, "EUR") {
		t.Errorf("an amount isn't in her currency:\n%s", text)
	}
	keepBoth(board, "money-advanced", "[name=kind]")
	quiet(t, board)
}
