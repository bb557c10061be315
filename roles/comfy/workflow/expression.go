package workflow

import (
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// arithmetic matches the short expressions that Go's parser reads as Python does.
var arithmetic = regexp.MustCompile(`^[a-z0-9 .,()+*/%-]{1,200}$`)

// evaluateExpression computes the Python arithmetic of a Math Expression node: + - * / // %,
// parentheses, and the rounding and min/max functions. It reports false for anything else.
func evaluateExpression(source string, variable func(name string) (float64, bool)) (float64, bool) {
	source = strings.TrimSpace(source)
	if !arithmetic.MatchString(source) || strings.Contains(source, "/*") {
		return 0, false
	}
	// Go reads // as a comment. Its &^ operator has the precedence of Python's floor division.
	tree, err := parser.ParseExpr(strings.ReplaceAll(source, "//", "&^"))
	if err != nil {
		return 0, false
	}
	result := evaluateTree(tree, variable)
	return result, !math.IsNaN(result)
}

// evaluateTree returns NaN for a result that is unknown, or too large to be exact.
func evaluateTree(tree ast.Expr, variable func(string) (float64, bool)) float64 {
	result := math.NaN()
	switch e := tree.(type) {
	case *ast.ParenExpr:
		result = evaluateTree(e.X, variable)
	case *ast.BasicLit:
		if n, err := strconv.ParseFloat(e.Value, 64); err == nil {
			result = n
		}
	case *ast.Ident:
		if n, ok := variable(e.Name); ok {
			result = n
		}
	case *ast.UnaryExpr:
		result = applyOperator(e.Op, 0, evaluateTree(e.X, variable))
	case *ast.BinaryExpr:
		result = applyOperator(e.Op, evaluateTree(e.X, variable), evaluateTree(e.Y, variable))
	case *ast.CallExpr:
		args := make([]float64, len(e.Args))
		for i, arg := range e.Args {
			args[i] = evaluateTree(arg, variable)
		}
		if name, ok := e.Fun.(*ast.Ident); ok {
			result = applyFunction(name.Name, args)
		}
	}
	if math.Abs(result) >= 1<<53 {
		return math.NaN()
	}
	return result
}

func applyOperator(op token.Token, x, y float64) float64 {
	switch op {
	case token.ADD:
		return x + y
	case token.SUB:
		return x - y
	case token.MUL:
		return x * y
	case token.QUO:
		return x / y
	case token.REM:
		return x - y*floorDivide(x, y)
	case token.AND_NOT:
		return floorDivide(x, y)
	default:
		return math.NaN()
	}
}

// floorDivide works from the remainder, as Python does: 1 // 0.1 is 9, not 10.
func floorDivide(x, y float64) float64 {
	remainder := math.Mod(x, y)
	quotient := math.Round((x - remainder) / y)
	if remainder != 0 && (remainder < 0) != (y < 0) {
		quotient--
	}
	return quotient
}

func applyFunction(name string, args []float64) float64 {
	switch {
	case len(args) > 1 && name == "min":
		return slices.Min(args)
	case len(args) > 1 && name == "max":
		return slices.Max(args)
	case len(args) != 1:
		return math.NaN()
	}
	switch name {
	case "floor":
		return math.Floor(args[0])
	case "ceil":
		return math.Ceil(args[0])
	case "round":
		return math.RoundToEven(args[0])
	case "int":
		return math.Trunc(args[0])
	case "abs":
		return math.Abs(args[0])
	case "float":
		return args[0]
	}
	return math.NaN()
}
