! Checks MATMUL against the definition, and prints a digest of its results.
program products
  use ieee_arithmetic
  implicit none
  real(8) :: a(130, 130)
  complex(8) :: z(130, 130)
  integer :: n

  a = reshape([(sin(dble(n)), n = 1, size(a))], shape(a))
  z = cmplx(a, transpose(a), 8)
  call check(z, z)
  call check(z(1:67:2, :), z(130:1:-1, 3:20))
  call check(transpose(z(:, 1:9)), z(:, 1:3))
  call check(z(1:1, 1:5), z(1:5, 1:1))
  call check(z(:, 1:0), z(1:0, :))
  print '(z16)', iparity(transfer(matmul(a, a), 0_8, size(a)))

  a = ieee_value(1d0, ieee_positive_inf)
  call ieee_set_halting_mode(ieee_invalid, .true.)
  if (any(matmul(a, a) /= a)) error stop 'infinity'

contains

  subroutine check(x, y)
    complex(8), intent(in) :: x(:, :), y(:, :)
    complex(8) :: want(size(x, 1), size(y, 2)), got(size(x, 1), size(y, 2))
    real(8) :: want_real(size(x, 1), size(y, 2))
    integer :: i, j

    do concurrent (i = 1:size(x, 1), j = 1:size(y, 2))
      want(i, j) = sum(x(i, :) * y(:, j))
      want_real(i, j) = sum(real(x(i, :)) * real(y(:, j)))
    end do
    got = matmul(x, y)
    got(1, :) = matmul(x(1, :), y)
    if (any(abs(got - want) > 1d-10)) error stop 'into a given array'
    if (any(abs(matmul(x, y(:, 1)) - want(:, 1)) > 1d-10)) error stop 'matrix by vector'
    if (any(abs(matmul(x(1, :), y) - want(1, :)) > 1d-10)) error stop 'vector by matrix'
    if (any(abs(matmul(cmplx(x, kind=4), cmplx(y, kind=4)) - want) > 1d-3)) error stop 'complex(4)'
    if (any(abs(matmul(real(x), real(y)) - want_real) > 1d-10)) error stop 'real(8)'
    if (any(abs(matmul(real(x, 4), real(y, 4)) - want_real) > 1d-3)) error stop 'real(4)'
  end subroutine
end program
