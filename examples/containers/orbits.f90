! orbits follows a comet around the Sun, for each line "semi-major axis in AU,
! eccentricity" of its standard input. It prints the period that it finds and
! the one of Kepler's third law, both in years.
program orbits
   use, intrinsic :: iso_fortran_env, only: real64, iostat_end
   implicit none
   real(real64), parameter :: pi = acos(-1.0_real64)
   real(real64), parameter :: gravity = 4*pi**2 ! the Sun's, in AU**3 / year**2
   real(real64) :: axis, eccentricity
   integer :: status

   do
      read (*, *, iostat=status) axis, eccentricity
      if (status == iostat_end) exit
      if (status /= 0) error stop 'want two numbers in each line'
      if (.not. (axis > 0 .and. eccentricity >= 0 .and. eccentricity < 1)) error stop 'that is no ellipse'
      print '(f8.3, f8.4, 2f16.8)', axis, eccentricity, period(axis, eccentricity), axis*sqrt(axis)
   end do

contains

   ! period is twice the time from the nearest point to the farthest, in leapfrog steps.
   pure function period(a, e) result(years)
      real(real64), intent(in) :: a, e
      real(real64) :: years, step, place(2), velocity(2)

      place = [a*(1 - e), 0.0_real64]
      velocity = [0.0_real64, sqrt(gravity*(1 + e)/place(1))]
      step = 2e-5_real64*place(1)/velocity(2)
      years = 0
      do while (place(2) >= 0)
         place = place + step/2*velocity
         velocity = velocity - step*gravity*place/sqrt(sum(place**2))**3
         place = place + step/2*velocity
         years = years + step
      end do
      years = 2*(years - place(2)/velocity(2)) ! the last step went too far
   end function period

end program orbits
