package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// problemOf says what is wrong with a statement, or returns "".
func problemOf(node ast.Node) string {
	switch s := node.(type) {
	case *ast.IfStmt:
		if hasSideEffect(s.Init) {
			return "the header of this if has a side effect; make that a statement of its own"
		}
	case *ast.AssignStmt:
		if isCrowded(s) {
			return "this assignment does several things; write one statement for each"
		}
	}
	return ""
}

// hasSideEffect reports whether a header does more than declare variables or set err.
func hasSideEffect(header ast.Stmt) bool {
	assignment, ok := header.(*ast.AssignStmt)
	if !ok {
		return header != nil
	}
	return assignment.Tok != token.DEFINE && slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool {
		name := types.ExprString(target)
		return name != "err" && name != "_"
	})
}

// isCrowded allows a pair of values, such as a swap or two coordinates, unless a call hides beside a change of state.
func isCrowded(s *ast.AssignStmt) bool {
	if len(s.Rhs) == 2 {
		return s.Tok == token.ASSIGN && slices.ContainsFunc(s.Rhs, isCall)
	}
	return len(s.Rhs) > 2
}

// isCall does not count built-in functions, or conversions to built-in types.
func isCall(value ast.Expr) bool {
	call, ok := value.(*ast.CallExpr)
	return ok && types.Universe.Lookup(types.ExprString(call.Fun)) == nil
}
