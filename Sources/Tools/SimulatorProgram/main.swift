SimulatorProgram.main()
